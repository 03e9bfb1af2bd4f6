// Package testnet runs local networks of real processes. Its tests drive the built program
// as a user does: by its command line, signals, directories and local API.
//
//	up.sh, status.sh, kill-node.sh, add-node.sh, down.sh
//	               a network that runs until it is stopped
//	write.sh       shows when a write reaches each node and replica of that network
//	quickstart.sh  loads files into a group, lets an empty node catch up, and compares
//	chaos.sh       runs TestChaos for some minutes
//	links.sh       measures groups on far and slow links, with package links
//	local          the program behind the scripts
//	network        nodes as processes, for the program and the tests
//	internet       hosts, routers and slow links in network namespaces
//
// With --nat, up.sh, quickstart.sh and chaos.sh put all nodes but the first behind routers. The tests whose
// names begin with TestNAT use routers, too. Both need Linux and root, as links.sh does: see docs/contributing.md.
//
// Tests cut links inside the node. A proxy between two nodes cannot do it, because peers
// tell each other their real addresses. A build with the tag chaos takes commands on the
// socket of its flag --chaos-socket, one line in each connection:
//
//	block PEER…      close and refuse connections with them, in both directions
//	mute PEER…       read nothing of what they send: a link that is one-way
//	unblock [PEER…]  mend these links, or all
//	status           which are blocked, and which muted
//
// The answer is a line that begins with ok or error. No other build has the flag.
//
// The tests name the rows of docs/faults.md that they cover. They listen on free loopback
// ports or in namespaces, and end only the processes that they started. Flags make them run longer:
//
//	go test ./testnet -run Kill -v -kills 20 -seed 7
//	go test ./testnet -run Chaos -v -minutes 3 -nodes 5
//	go test ./testnet -run TestChaos -v -minutes 3 -nodes 5 -nat
//	go test ./testnet -run Manifest -v -manifest manifests/churn.toml
//	go test ./testnet -run PartitionHeals -v -parted 70s
//	go test ./testnet -run PausedLeader -v -paused 10s
package testnet
