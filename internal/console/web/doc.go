// Package web is the web console: embedded pages, and the JSON under /api/ that they show. It reaches the cluster as a Kafka
// client, so the brokers make every decision about rights.
//
//	request -> guard (host, origin, level) -> session (a client with the user's login) -> admin, browse, history, audit
//
// It also serves the one route for applications, which looks up a key (lookup.go).
//
// The pages in assets are plain JavaScript modules without a build step. test/console tests them in a browser.
//
// Invariants:
//
//	web.W1  No request is served with the node's credentials, and sessions share no answers. Only the recorder of the charts acts
//	    as the node, and a user gets its figures only for what the brokers describe to that user. The same goes
//	    for the subjects of an external schema registry, which is asked with the credentials in its URL.
//	web.W2  Each route names the level that it needs, and the server enforces it.
//	web.W3  The API answers neither other sites nor unknown host names, which DNS rebinding would bring.
//	web.W4  Unless configured, the console opens nothing to the network without both a login and HTTPS, and never a
//	    way around client certificates or Kerberos.
//	web.W5  Sessions, concurrent requests and their duration are bounded. An unused console only samples for its charts, and
//	    one that is off does no work.
//	web.W6  Pages load nothing from elsewhere and never parse text as HTML. The content security policy enforces both.
//	web.W7  No answer and no line of a log holds a password. Authentications, changes and reads of records reach the audit log.
//	web.W8  A session and its tokens stay in the memory of one broker. With single sign-on, the others relay its requests there,
//	    and the access levels of both apply.
//	web.W9  A user whom the brokers refuse gets that answer before a body, a search, a key or a schema is parsed.
//	web.W10  A record goes to the partition of its key, unless the user chooses another. In doubt, the pages ask and send nothing.
//	web.W11  A page that refreshes itself causes no denial. What the user may not see is named as missing, with the permission.
//	web.W12  What could not be asked never looks like zero, none or fine. A sum is an admin.Figure, and an answer with gaps is marked
//	    as incomplete, so that no empty list of its page says that there is nothing.
package web
