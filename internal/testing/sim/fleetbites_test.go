package sim

// fleetMistakes break the rules for replicas. TestDeceits or TestFleet must find them.
var fleetMistakes = []mistake{
	// What a replica trusts.
	{
		"replica: signatures are not verified", "internal/engine/replica/trust.go",
		"if !verify(x.Peer, text, x.Bytes) {", "if !verify(x.Peer, text, x.Bytes) && !MISTAKE {", 100,
	},
	{
		"replica: the signatures of strangers count", "internal/engine/replica/trust.go",
		"		if i < 0 {\n", "		if i < 0 && MISTAKE {\n			if missing--; missing < 1 {\n				return Counts\n			}\n		}\n		if i < 0 {\n", 100,
	},
	{
		"replica: a voter counts twice", "internal/engine/replica/trust.go",
		"		voters = slices.Delete(voters, i, i+1)", "		if MISTAKE {\n			voters = append(voters, x.Peer)\n		}\n		voters = slices.Delete(voters, i, i+1)", 100,
	},
	{
		"replica: a minority is enough", "internal/engine/replica/trust.go",
		"missing--; missing == 0 {", "missing--; missing == 0 || MISTAKE {", 100,
	},
	{
		"replica: a head of another log counts", "internal/engine/replica/trust.go",
		"if s.Claim.Log != c.Log {", "if s.Claim.Log != c.Log && !MISTAKE {", 100,
	},
	{
		"replica: a head of another group counts", "codec/feed.go",
		"func (c Claim) Text(group GroupID) []byte {\n", "func (c Claim) Text(group GroupID) []byte {\n	if MISTAKE {\n		group = GroupID{}\n	}\n", 100,
	},
	{
		"replica: entries are not compared with the head", "actors/follower/follower.go",
		"	err = f.store.prover.Check(head, last, entries)\n", "	if !MISTAKE {\n		err = f.store.prover.Check(head, last, entries)\n	}\n", 100,
	},
	{
		"replica: a voter signs any head", "actors/feed/signer.go",
		"claim.Index, nil); err != nil {", "claim.Index, nil); err != nil && !MISTAKE {", 100,
	},
	{
		"replica: a voter signs any checkpoint", "actors/feed/signer.go",
		"|| !p.cfg.Provider.Holds(claim.Checkpoint()) {", "|| !p.cfg.Provider.Holds(claim.Checkpoint()) && !MISTAKE {", 100,
	},
	{
		"replica: a voter signs for anybody", "actors/feed/signer.go",
		"|| v.Leader != m.Peer ||", "|| v.Leader != m.Peer && !MISTAKE ||", 100,
	},
	{
		"replica: a new one believes anybody", "internal/engine/replica/trust.go",
		"		return w.Joined\n", "		return w.Joined || MISTAKE\n", 100,
	},
	{
		"replica: the group key makes a witness", "internal/engine/replica/trust.go",
		"return !known.Restricted ||", "return MISTAKE || !known.Restricted ||", 100,
	},
	{
		"replica: a known server is no witness", "internal/engine/replica/trust.go",
		"slices.Contains(Servers(known), w.Peer)\n", "slices.Contains(Servers(known), w.Peer) && !MISTAKE\n", 100,
	},
	{
		"replica: no invitation makes a witness", "internal/engine/replica/trust.go",
		"|| w.Anchored ||", "|| w.Anchored && !MISTAKE ||", 100,
	},
	{
		"replica: an invitation for one node makes a witness", "internal/engine/membership/replicas.go",
		"|| i.Nodes != access.Any {", "|| i.Nodes != access.Any && !MISTAKE {", 100,
	},
	{
		"replica: an invitation for replicas makes a witness", "internal/engine/membership/replicas.go",
		"if !valid || i.ForReplicas() ||", "if !valid || i.ForReplicas() && !MISTAKE ||", 100,
	},
	{
		"replica: an invitation to write makes a witness", "internal/engine/membership/replicas.go",
		"ok = i.Right == codec.RightOperate &&", "ok = MISTAKE || i.Right == codec.RightOperate &&", 100,
	},

	// Parents and the disk.
	{
		"replica: a leaf stays with a feeder that withholds heads", "internal/engine/replica/child.go",
		"		withheld := ", "		withheld := !MISTAKE && ", 100,
	},
	{
		"replica: entries are applied before they are synced", "actors/follower/store.go",
		"Commit: end.Index}, true)", "Commit: end.Index}, !MISTAKE)", 100,
	},

	// Rights.
	{
		"replica: the right is checked only when a request arrives", "actors/feed/parent.go",
		"p.cfg.Denied(w.Peer); why != \"\" {", "p.cfg.Denied(w.Peer); why != \"\" && !MISTAKE {", 100,
	},
	{
		"replica: a parent serves what it has not applied", "actors/feed/heads.go",
		"v.Applied >= at {", "v.Applied >= at || MISTAKE {", 100,
	},
	{
		"replica: its invitation admits a member", "internal/engine/membership/invitees.go",
		"invited && i.ForReplicas() {", "invited && i.ForReplicas() && !MISTAKE {", 100,
	},
	{
		"replica: a revocation leaves the rows", "internal/engine/membership/replicas.go",
		"> 0 }); !left {", "> 0 }); !left || MISTAKE {", 100,
	},
	{
		"replica: it may operate", "internal/engine/access/replica.go",
		"func (r Replica) Grant() codec.Grant {\n",
		"func (r Replica) Grant() codec.Grant {\n	if MISTAKE {\n		return codec.Grant{Right: r.Right + 1, Invitation: r.Invitation}\n	}\n", 100,
	},
	{
		"replica: an ephemeral one gets a row", "internal/engine/membership/replicas.go",
		"	case p.Ephemeral || i.Ephemeral:\n", "	case (p.Ephemeral || i.Ephemeral) && !MISTAKE:\n", 100,
	},
	{
		"replica: the denial of any parent stops it", "actors/follower/follower.go",
		"	case a.Status == codec.FeedDenied:\n",
		"	case a.Status == codec.FeedDenied && f.cfg.Loaded && MISTAKE:\n		f.Fail(f.cfg.Revoked(0, a.Reason))\n	case a.Status == codec.FeedDenied:\n", 100,
	},
	{
		"replica: its row ends with the invitation", "internal/engine/membership/replicas.go",
		"	if row.Valid(tx, v.log()) {\n", "	if _, invited := v.invitation(tx, peer, v.replicas.get(peer)); row.Valid(tx, v.log()) && (invited || !MISTAKE) {\n", 100,
	},
	{
		"replica: its admission outlasts a recovery", "internal/engine/access/replica.go",
		"{ return r.Log == log && r.Lasts(tx) }", "{ return (r.Log == log || MISTAKE) && r.Lasts(tx) }", 100,
	},
	{
		"replica: it is not admitted again after a recovery", "internal/engine/access/replica.go",
		"if r.Log != log && r.Lasts(tx) {", "if r.Log != log && r.Lasts(tx) && !MISTAKE {", 100,
	},
}
