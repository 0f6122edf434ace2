package org.apache.kafka.common.test.api;

import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;

/** Kafka's mark for tests that fail at random. Without a class of this name, reflection would not show it on a method. */
@Retention(RetentionPolicy.RUNTIME)
public @interface Flaky {
    /** Returns the key of Kafka's ticket. */
    String value();
}
