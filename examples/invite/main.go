// Invite lets the users of a program into a group. A node shows its user's password to a member,
// and may then do what the user may.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"strings"
	"sync"

	"golang.org/x/crypto/bcrypt"

	"github.com/logmesh/logmesh"
	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/machine"
)

var (
	shop   = machine.New("shop")
	prices = collections.NewMap[string, int](shop, "prices")
)

// User is an employee of the shop.
type User struct {
	hash  string // of the password, by bcrypt
	right logmesh.Right
}

// nobody is the hash of a forgotten password. A login with an unknown name takes as long as others.
const nobody = "$2a$10$XPHnjbCgD0zIEG8MOzWZge2SUz4mbbkS0PHwPBMVQbSuLQQR.vbYW"

// Office lets users log in. The users are not in the group, because each member stores all of its rows.
type Office struct {
	group *logmesh.Group
	users sync.Map // a User for each name
}

// openOffice founds a restricted group on a node, and admits the nodes of users to it.
func openOffice(ctx context.Context, node *logmesh.Node) (o *Office, err error) {
	o = &Office{}
	o.users.Store("ada", User{"$2a$10$joKUAxG2J3PuU/jYr.ZksePpks7t9bHWVq9be0bvRFKy9uulLJA1G", logmesh.RightWrite})
	o.users.Store("bob", User{"$2a$10$oXYu7BjUvKgEIz30IfQku.2l0hOJzLBTYnFPFYRBxZ/Od50ois7Ym", logmesh.RightRead})
	if o.group, err = node.Join(ctx, logmesh.GroupConfig{Key: logmesh.NewKey(), Found: true, Admit: o.login}, shop); err != nil {
		return nil, err
	}
	return o, o.group.Restrict(ctx) // from now on, the group key alone lets nobody in
}

// login checks the credential of a node, which is NAME:PASSWORD.
func (o *Office) login(_ context.Context, _ logmesh.PeerID, credential string) (logmesh.Admission, error) {
	name, password, _ := strings.Cut(credential, ":")
	found, _ := o.users.Load(name)
	user, _ := found.(User)
	if bcrypt.CompareHashAndPassword([]byte(cmp.Or(user.hash, nobody)), []byte(password)) != nil {
		return logmesh.Admission{}, &logmesh.RefusedError{Reason: "wrong name or password"}
	}
	return logmesh.Admission{Name: name, Right: user.right}, nil
}

// dismiss ends the logins of a user, and removes all nodes of the user from the group.
func (o *Office) dismiss(ctx context.Context, name string) error {
	o.users.Delete(name)
	return o.group.RevokeNodes(ctx, name)
}

// join starts a node that logs in at the office. The addresses have the office's peer id, so no other node gets the password.
func join(ctx context.Context, office []string, login string) (*logmesh.Group, error) {
	node, err := logmesh.Open(ctx, logmesh.Config{
		Peers:      office,
		Credential: func(context.Context, logmesh.PeerID) (string, error) { return login, nil },
	})
	if err != nil {
		return nil, err
	}
	group, err := node.Join(ctx, logmesh.GroupConfig{}, shop) // the office answers with the group key
	if err == nil {
		_, err = group.Wait(ctx, logmesh.Online)
	}
	if err != nil {
		return nil, errors.Join(err, node.Close())
	}
	return group, nil
}

func setPrice(ctx context.Context, g machine.Host, item string, cents int) error {
	return g.Update(ctx, func(tx *machine.Tx) error { prices.Set(tx, item, cents); return nil })
}

func run(ctx context.Context) error {
	node, err := logmesh.Open(ctx, logmesh.Config{})
	if err != nil {
		return err
	}
	defer node.Close() //nolint:errcheck // the program ends
	office, err := openOffice(ctx, node)
	if err != nil {
		return err
	}
	for _, login := range []string{"ada:green tea", "bob:black tea"} {
		name, _, _ := strings.Cut(login, ":")
		member, err := join(ctx, node.Addrs(), login)
		if err != nil {
			return err
		}
		fmt.Println(name, "sets a price:", setPrice(ctx, member, "tea", 250))
		fmt.Println(name, "leaves the shop:", office.dismiss(ctx, name))
		<-member.Done()
		fmt.Println(name, "is cut off:", member.Err())
		member.Node().Close() //nolint:errcheck // it stores nothing
	}
	return nil
}

func main() {
	if err := run(context.Background()); err != nil {
		log.Fatal(err)
	}
}
