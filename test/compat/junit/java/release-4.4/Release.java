package shim;

import java.util.Properties;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.internals.Plugin;
import org.apache.kafka.image.MetadataDelta;
import org.apache.kafka.image.MetadataImage;
import org.apache.kafka.metadata.KRaftMetadataCache;
import org.apache.kafka.server.authorizer.Authorizer;
import org.apache.kafka.server.common.KRaftVersion;
import org.apache.kafka.storage.internals.log.UnifiedLog;

/** The classes whose package or constructor differs between releases, as they are in Kafka 4.4. */
final class Release {
    static final Class<?> LOG = UnifiedLog.class;

    private Release() {
    }

    static Object plugin(Authorizer authorizer) {
        return Plugin.wrapInstance(authorizer, null, "authorizer.class.name");
    }

    static MetadataDelta emptyDelta() {
        return new MetadataDelta.Builder().setImage(MetadataImage.EMPTY).build();
    }

    static Object cache(Node broker, MetadataImage image) {
        KRaftMetadataCache cache = new KRaftMetadataCache(broker.id, () -> KRaftVersion.KRAFT_VERSION_0) {
            @Override
            public Properties config(ConfigResource resource) {
                return Metadata.config(broker, resource, true);
            }
        };
        cache.setImage(image);
        return cache;
    }
}
