package shim;

import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ConcurrentHashMap;
import javassist.util.proxy.Proxy;
import javassist.util.proxy.ProxyFactory;
import org.objenesis.ObjenesisStd;
import scala.Option;
import scala.jdk.javaapi.CollectionConverters;

/** Makes objects of Kafka's classes whose methods the shim answers. */
final class Stubs {
    private static final Map<Class<?>, Class<?>> CLASSES = new ConcurrentHashMap<>();
    private static final ObjenesisStd WITHOUT_CONSTRUCTOR = new ObjenesisStd();

    private Stubs() {
    }

    interface Answers {
        /** Returns the result of a method, or null if the shim cannot tell it. Optional and List also serve for Scala's types. */
        Object to(String method, Object[] arguments) throws Exception;
    }

    static <T> T of(Class<T> type, Answers answers) {
        Object stub = WITHOUT_CONSTRUCTOR.newInstance(CLASSES.computeIfAbsent(type, Stubs::subclass));
        ((Proxy) stub).setHandler((self, method, proceed, arguments) -> {
            Object answer = method.getName().equals("toString") ? type.getName() : answers.to(method.getName(), arguments);
            if (answer == null) {
                throw Case.notRunnable(type.getSimpleName() + "." + method.getName());
            }
            if (answer instanceof Optional<?> optional && method.getReturnType() == Option.class) {
                return Option.apply(optional.orElse(null));
            }
            if (answer instanceof List<?> list && method.getReturnType() == scala.collection.Seq.class) {
                return CollectionConverters.asScala(list);
            }
            return answer;
        });
        return type.cast(stub);
    }

    /** Returns a stub of what a method returns. That is for classes whose package differs between Kafka's releases. */
    static Object ofResult(Class<?> owner, String method, Answers answers) throws NoSuchMethodException {
        return of(owner.getMethod(method).getReturnType(), answers);
    }

    private static Class<?> subclass(Class<?> type) {
        ProxyFactory factory = new ProxyFactory();
        if (type.isInterface()) {
            factory.setInterfaces(new Class<?>[] {type});
        } else {
            factory.setSuperclass(type);
        }
        // Scala's methods for default arguments stay as they are.
        factory.setFilter(method -> method.getDeclaringClass() != Object.class && !method.getName().contains("$default$"));
        return factory.createClass();
    }
}
