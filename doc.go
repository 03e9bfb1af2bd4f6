// Package logmesh replicates tables over libp2p.
//
// A Node is a process of a peer-to-peer network. With a group key it joins a Group, whose
// members all have the same rows. Package collections defines tables, and package machine
// the transactions that read and change them:
//
//	bank := machine.New("bank")
//	accounts := collections.NewMap[string, int64](bank, "accounts")
//
//	node, err := logmesh.Open(ctx, logmesh.Config{Data: dir, Peers: peers})
//	group, err := node.Join(ctx, logmesh.GroupConfig{Key: key}, bank)
//	err = group.Update(ctx, func(tx *machine.Tx) error {
//		balance, _ := accounts.Get(tx, "ada")
//		accounts.Set(tx, "ada", balance+5)
//		return nil
//	})
//
// One node founds a group (GroupConfig.Found). Other nodes find it through the multiaddrs
// or tickets of Config.Peers, and catch up from all members at once.
//
// A transaction is acknowledged once it is on the disks of a majority of the voters and
// applied on the member that was asked. It is applied exactly once, also when leaders
// change. Errors distinguish a transaction that may still be applied from one that never will
// be: see Group.Update.
//
// docs/library.md is the guide. It builds a whole service, and runs it on three nodes.
package logmesh
