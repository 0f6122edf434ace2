// Package manual runs the commands of a page in docs/ as they are printed, against real processes.
//
// A command block is a run of lines that are indented by four spaces. A test names each block by its heading, and says on which
// machines it runs. It fails if a command fails, or if it leaves out a block of the page:
//
//	site := manual.NewSite(t)
//	nodes := site.Cluster("kafka", 3)        // the README's cluster, running
//	page := manual.Open(t, "operate/recovery.md")
//	page.Run("Back up", nodes...)
//
// The machines are directories and ports of this one, so a few words stand for others:
//
//	HOST:9092, HOST:9093, HOST:9644    loopback ports of the machine with that name; HOST alone is the machine itself
//	/var/lib                           the machine's directory, which is also the working directory and holds server.properties
//	systemctl start|stop kbroker       starts the process with server.properties, or ends it with SIGTERM
//
// Every other line goes to sh, with this tree's kbroker in the PATH.
package manual
