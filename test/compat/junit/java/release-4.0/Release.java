package shim;

import java.util.Properties;
import kafka.log.UnifiedLog;
import kafka.server.metadata.KRaftMetadataCache;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.image.MetadataDelta;
import org.apache.kafka.image.MetadataImage;
import org.apache.kafka.server.authorizer.Authorizer;
import org.apache.kafka.server.common.KRaftVersion;

/** The classes whose package or constructor differs between releases, as they are in Kafka 4.0. */
final class Release {
    static final Class<?> LOG = UnifiedLog.class;

    private Release() {
    }

    static Object plugin(Authorizer authorizer) {
        return authorizer;
    }

    static MetadataDelta emptyDelta() {
        return new MetadataDelta(MetadataImage.EMPTY);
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
