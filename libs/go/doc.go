// Package metad is a client for metad, a replicated metadata service on NATS.
//
// A [Client] serves one namespace over a NATS connection that the program owns. [Lookup] reads a
// record, [List] reads those that match a filter, [Update] changes one, [Client.Command] runs any
// command, and a [Cache] keeps a copy of all records of a kind in memory.
//
// Records are decoded with encoding/json into a type of the program, which needs only the fields that
// the program uses. Write such a type back with Update, because a put would erase the other fields.
// Only [Reveal] returns the clear values of secret fields.
//
// # Connection
//
// Call [Connect] with [ConnectOptions]. If you add nats.RetryOnFailedConnect(true), a cache can start
// from its file while the broker is down.
//
// Replies arrive below "_INBOX.<namespace>", which the usual broker roles allow. If the connection
// has a nats.CustomInboxPrefix, the client uses that prefix instead, with its namespace in place of
// "{namespace}". A login for all namespaces has the prefix "_INBOX.{namespace}.<user>".
//
// # Errors
//
// Test errors with errors.Is and the variables of this package. If a node has rejected the request,
// errors.As finds an [*Error] with the code and the details.
//
// # Releases
//
// The package needs nodes of metad 0.11 or later, at feature level 11 or higher.
package metad
