// Command junit runs Apache Kafka's own integration tests with kbroker processes in the place of Kafka's nodes. The tests come
// from Maven as published jars. It needs Linux, Java and Maven.
//
//	make compat-kafka                       all suites
//	make compat-kafka SHORT=1               the cases that CI runs
//	make compat-kafka RUN=Authorizer        the classes whose name matches
//	make compat-kafka RUN=Topic METHODS=test.*Delete.*
//	make compat-kafka LOGS=dir              keeps the results, and the trace and logs of each failed case, also if the run passes
//	make compat-kafka LEFT_OUT=1            runs nothing, and counts the methods that are left out, by reason and class
//
// suites.txt lists the classes. differences.txt lists the cases that fail by intention, each with its reason; any other
// failure fails the command. A case is "not runnable" if it needs what only Kafka's own broker has, such as its Java objects or
// a Java plug-in. The shim notices most of these, and notrunnable.txt lists the others. A case counts as passed only if a
// kbroker process has run for it. leftout.txt says why the other methods are not run. A run writes no page: copy its totals to
// ../matrix/overview.go. It replaces the earlier results of its suites in LOGS, so repeat a class with another directory.
//
// The Java code in java/ is the shim between the tests and kbroker:
//
//   - runner: launches JUnit with several classes at once, and records the results.
//   - nodes: Patch rewrites the methods of Kafka's BrokerServer and ControllerServer, which both of Kafka's test harnesses use,
//     and is the list of all changes to the tests. Node starts a process with the test's properties. Servers answers the tests'
//     questions to a server's objects with requests to that process.
//   - release-4.4 and release-4.0: what differs between those releases.
//   - streams-3.9: the cluster for the tests of Kafka Streams, which later releases do not publish.
//
// Some tests name fixed addresses, so the JVM runs in a network namespace with nothing but a loopback interface.
package main
