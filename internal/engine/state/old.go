package state

// OldRows are rows from which a node builds the pages of a checkpoint. They may be behind,
// damaged, or of another log. Any goroutine may call the methods.
type OldRows interface {
	// Size returns their size in bytes, or 0 if there are none.
	Size() int64
	// Scan is like that of Rows. It ends early if a read fails.
	Scan(from, to string, yield func(key string, value []byte) bool)
}

// Successor is a Store that knows rows which were set aside.
type Successor interface {
	// Predecessor returns these rows. It fails no commit if they are damaged.
	Predecessor() OldRows
}

// OldRows returns the present rows, or those that were set aside while the state is empty. They hold no resources between
// their calls.
func (s *State) OldRows() OldRows { return oldRows{s} }

type oldRows struct{ s *State }

// predecessor returns nil unless the rows that were set aside count.
func (o oldRows) predecessor() OldRows {
	if store, ok := o.s.present().(Successor); ok && o.s.Seen().Index == 0 {
		return store.Predecessor()
	}
	return nil
}

func (o oldRows) Size() int64 {
	if rows := o.predecessor(); rows != nil {
		return rows.Size()
	}
	return o.s.Size()
}

func (o oldRows) Scan(from, to string, yield func(string, []byte) bool) {
	if from, to = max(from, firstRow), min(to, lastRow); from >= to {
		return
	}
	if rows := o.predecessor(); rows != nil {
		rows.Scan(from, to, yield)
		return
	}
	view, err := o.s.View()
	if err != nil {
		return
	}
	defer view.Close()
	_ = Protect(func() error { // the other rows are fetched
		view.optional().Scan(from, to, false, yield)
		return nil
	})
}
