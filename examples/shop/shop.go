package main

import (
	"context"
	"errors"

	"github.com/logmesh/logmesh/collections"
	"github.com/logmesh/logmesh/machine"
)

// Order is a row of the table orders.
type Order struct {
	Customer, Item string
	Shipped        bool
}

var (
	shop       = machine.New("shop")
	lastID     = collections.NewCell[int](shop, "last-id")
	orders     = collections.NewMap[int, Order](shop, "orders")
	byCustomer = collections.NewIndex(orders, "customer", func(_ int, o Order) string { return o.Customer })
	parcels    = collections.NewQueue[int](shop, "parcels") // has the ids of orders

	errNoItem = errors.New("the order has no item")

	// place stores an order and its job, and returns the order's id.
	place = machine.Define(shop, "place", func(tx *machine.Tx, o Order) (int, error) {
		if o.Item == "" {
			return 0, errNoItem
		}
		id, _ := lastID.Get(tx)
		id++
		lastID.Set(tx, id)
		orders.Set(tx, id, o)
		parcels.Add(tx, id)
		return id, nil
	})
)

// ordersOf returns the orders of a customer.
func ordersOf(ctx context.Context, group machine.Host, customer string) (list []Order, err error) {
	err = group.View(ctx, func(v machine.View) error {
		for _, o := range byCustomer.Get(v, customer) {
			list = append(list, o)
		}
		return nil
	})
	return list, err
}

// ship does jobs until ctx ends.
func ship(ctx context.Context, group machine.Host) error {
	return parcels.Work(ctx, group, func(ctx context.Context, j collections.Job[int]) error {
		return group.Update(ctx, func(tx *machine.Tx) error {
			o, _ := orders.Get(tx, j.Value)
			o.Shipped = true
			orders.Set(tx, j.Value, o)
			return parcels.Done(tx, j)
		})
	})
}

// follow reports all orders, and then those that change, until ctx ends.
func follow(ctx context.Context, group machine.Host, report func(id int, o Order)) error {
	return group.Watch(ctx, func(v machine.View) error {
		for id := range orders.Changed(v) {
			if o, ok := orders.Get(v, id); ok {
				report(id, o)
			}
		}
		return nil
	})
}
