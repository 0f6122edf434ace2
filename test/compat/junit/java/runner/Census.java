package shim;

import java.io.File;
import java.io.IOException;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.util.Arrays;
import java.util.List;
import java.util.zip.ZipEntry;
import java.util.zip.ZipFile;
import org.junit.platform.commons.annotation.Testable;
import org.junit.platform.commons.support.AnnotationSupport;
import org.junit.platform.commons.support.HierarchyTraversalMode;
import org.junit.platform.engine.support.descriptor.MethodSource;

/**
 * Prints a line for each test method that needs a cluster: whether {@link Runner} would run it, its class and its name. It runs
 * no test. The arguments are those of Runner, and the system property shim.jars is a pattern for the jars to search.
 */
public final class Census {
    private Census() {
    }

    public static void main(String[] selections) throws IOException {
        for (String path : System.getProperty("java.class.path").split(File.pathSeparator)) {
            if (!new File(path).getName().matches(System.getProperty("shim.jars"))) {
                continue;
            }
            try (ZipFile jar = new ZipFile(path)) {
                jar.stream().map(ZipEntry::getName).filter(name -> name.endsWith("Test.class"))
                    .forEach(name -> list(name.replace(".class", "").replace('/', '.'), selections));
            }
        }
    }

    private static void list(String className, String[] selections) {
        List<String> patterns = Arrays.stream(selections).map(s -> s.split("#", 2)).filter(s -> s[0].equals(className))
            .map(s -> s.length == 2 ? s[1] : ".*").toList();
        try {
            Class<?> type = Class.forName(className, false, Census.class.getClassLoader());
            if (Modifier.isAbstract(type.getModifiers())) {
                return;
            }
            for (Method test : AnnotationSupport.findAnnotatedMethods(type, Testable.class, HierarchyTraversalMode.TOP_DOWN)) {
                MethodSource method = MethodSource.from(type, test);
                if (Runner.needsCluster(method)) {
                    System.out.println(status(method, patterns) + "\t" + method.getClassName() + "\t" + method.getMethodName());
                }
            }
        } catch (ClassNotFoundException | LinkageError e) {
            System.out.println("unloadable\t" + className + "\t");
        }
    }

    private static String status(MethodSource method, List<String> patterns) {
        if (Runner.hasAnnotation(method, "Flaky|Disabled")) {
            return "flaky";
        }
        if (patterns.isEmpty()) {
            return "unlisted";
        }
        return patterns.stream().anyMatch(method.getMethodName()::matches) ? "selected" : "excluded";
    }
}
