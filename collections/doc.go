// Package collections provides typed collections, stored as rows in a machine's tables. It has these types:
//
//   - [Map]: a value for each key, in key order, with or without a lifetime
//   - [Index]: the rows of a Map by another value; see [NewIndex] and [NewUniqueIndex]
//   - [Set]: keys alone
//   - [Cell]: one value
//   - [Once]: one value that never changes
//   - [List]: a sequence
//   - [PriorityQueue]: keys in the order of a priority
//   - [Queue]: jobs for workers on all members, also on a [Schedule]
//   - [Lock]: one holder in the group, or a leader
//
// A collection value holds no data. It describes where its rows are and what type they
// have, and is usually a package-level variable. Methods take the transaction to work in,
// so one transaction can change several collections atomically:
//
//	err := group.Update(ctx, func(tx *machine.Tx) error {
//		order, ok := orders.Get(tx, id)
//		if !ok || order.State != "open" {
//			return ErrNotOpen // compare and swap: nothing is written
//		}
//		order.State = "paid"
//		orders.Set(tx, id, order)
//		shipments.Add(tx, id)
//		return nil
//	})
//
// A constructor takes a machine, a name, and optional keys. Without keys, the machine can
// have only one collection with that name, and a second one panics. With keys, there is a
// separate collection for each key, for example one list of messages for each room:
//
//	func messages(room string) *collections.List[Message] {
//		return collections.NewList[Message](chat, "messages", room)
//	}
//
// Create such collections where you need them; creating one writes nothing.
//
// Keys can be strings, bools, integers, floats, time.Time, and arrays and structs of such values.
// Rows are ordered by key; structs are compared field by field. Values are encoded as CBOR. Fields
// that are not exported are not stored. A constructor panics if values of its type would lose something
// else, or could not be read again. Times come back in UTC, without their zone and monotonic reading, also as keys.
// A pointer to the zero time comes back as nil. docs/guarantees.md lists all that a value loses.
//
// # Indexes
//
// An Index finds the rows of a Map by a value, and a unique one refuses a second row with the same value:
//
//	var byMail = collections.NewUniqueIndex(users, "mail", func(_ string, u User) string { return u.Mail })
//
// If the map has rows already, call Build once: the index does not know them until then.
//
// # Jobs
//
// Workers on any members do the jobs of a Queue. Each job has an id, and a status that every View can read:
//
//	var mails = collections.NewQueue[Mail](post, "mails").With(collections.QueueOptions{MaxTries: 5, Retention: time.Hour})
//
//	err := group.Update(ctx, func(tx *machine.Tx) error {
//		id = mails.Submit(tx, mail, time.Time{}) // or a time at which to begin
//		return nil
//	})
//	err = mails.Work(ctx, group, func(ctx context.Context, j collections.Job[Mail]) error { … })
//	err = group.Watch(ctx, func(v machine.View) error {
//		status, ok := mails.Get(v, id)
//		…
//	})
//
// Cancel ends a job, also while it runs. A job that has failed MaxTries times is one of the DeadLetters until Retry or Cancel.
// SubmitWith adds a job with a priority, or one that is unique by a key. Every adds recurring jobs, once in the whole group:
//
//	nightly := collections.Schedule{Name: "nightly", Cron: "0 3 * * *", Zone: "Europe/Berlin"}
//	err = mails.Every(ctx, group, nightly, func(at time.Time) Mail { return digest(at) })
//
// # Types that change
//
// Members may run different versions of a program. You can add a field to a struct and use it at once.
// Programs without the field read the rows, and keep the field when they write one. In a slice or a List, tag the field that
// identifies an element with `logmesh:"id"`. Without the tag, a write that replaces or moves an element may
// fail, lose such fields, or give them to another element.
//
// A field is stored under the name in its cbor tag, or else in its json tag, or else under its Go name. A program with
// another stored name finds the field empty. So keep the stored name when you rename a field:
//
//	Email string `cbor:"Mail"`
//
// A field or key cannot change its type: writes then fail, unless the collection is empty. To change the type or the
// stored name of a field, move its values to a new one. Each step waits until all members run the version before it:
//
//  1. Add the new field. Write both, and read the old one.
//  2. Copy the values with Map.Rewrite.
//  3. Read the new field, and still write both.
//  4. Remove the old field from the type.
//  5. Remove its values with Trim. Then its name is free again.
//
// Each method states its cost in rows. Reading a row is a lookup on this node. Writing a row
// sends it to every member.
package collections
