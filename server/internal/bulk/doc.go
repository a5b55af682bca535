// Package bulk limits how many bytes of large writes one server has in flight.
//
// Entries are replicated in order, so a lease renewal or a lock request waits for all the bytes
// ahead of it. Scheduling whole writes cannot bound that wait: one write of 1 MB occupies a link of
// 4 Mbit/s to four followers for 8 s. A [Window] therefore admits a large write in parts, and keeps
// only about a quarter of a second of traffic in flight. Writes of up to [SmallBytesMax] bypass it.
// The window does not choose among writes; they wait in the scheduler of package tenant.
//
// # Admission
//
// The first matching row applies:
//
//	The rest of the write                                      It is admitted
//	fits the free part of the window                           whole
//	has just lost its client, and fits eight windows           whole
//	has just lost its client, and fits 1.6 MB                  whole, unless the links are narrow
//	is all of it, and fits two windows and 128 KiB             whole, if nothing is in flight
//	is all of it, and fits the window                          whole, once enough of that is free
//	is larger                                                  in parts of a quarter window
//
// # Size
//
// Each commit yields a delivery rate, and the window holds what that rate delivers in the target
// time: a quarter of a second plus two small commits. Servers need not coordinate their windows,
// because one server's bytes delay the others' commits, which shrinks their windows. On fast links
// the window grows fourfold per commit until no write waits.
//
// The links may change while a server is idle, so its first permit afterwards is limited, and
// measures them again. The duration of a small commit is subtracted from that measurement, which
// tells a slow disk or a long link from a narrow one. After an idle minute, a write of 1 MB
// therefore takes two commits.
//
// Links that have forced the window below 128 KiB count as narrow, however long the server is idle,
// until the window has reached 512 KiB. Meanwhile it at most doubles per commit. One slow commit may
// be a stall, so it counts for only a minute, unless a later one takes over half the target time.
//
// No guarantee depends on the window's size.
package bulk
