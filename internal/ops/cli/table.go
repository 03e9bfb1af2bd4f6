package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/logmesh/logmesh/internal/ops/api"
	"github.com/logmesh/logmesh/internal/ops/cli/show"
	"github.com/logmesh/logmesh/internal/ops/tables"
)

func (a *app) tableCommand() *cobra.Command {
	return parent(&cobra.Command{
		Use:   "table",
		Short: "Read the tables of any program that uses the group",
		Example: `  logmesh table list
  logmesh table scan bank.accounts
  logmesh table get bank.accounts ada`,
	}, a.tableList(), a.tableScan(), a.tableGet())
}

func (a *app) tableList() *cobra.Command {
	cmd := a.request(&cobra.Command{
		Use:   "list",
		Short: "List the tables that have rows",
		Long:  "List the tables that have rows, as machine.table.",
		Args:  exactArgs(),
	}, func(ctx context.Context, c *api.Client, _ []string) error {
		all, err := c.Tables(ctx, a.read())
		if err != nil {
			return err
		}
		if a.json {
			return a.encode(all.Tables)
		}
		for _, t := range all.Tables {
			if _, err := fmt.Fprintln(a.out, quoted(t.String())); err != nil {
				return err
			}
		}
		return nil
	})
	a.readFlag(cmd)
	return a.jsonFlag(cmd, "print [{machine, name}]")
}

const aboutRows = `A line has a row's key, a tab and its value. Rows do not say which types their keys have, so the text
of a key is a guess. Values are CBOR in diagnostic notation.`

func (a *app) tableScan() *cobra.Command {
	limit := 0
	cmd := a.stream(&cobra.Command{
		Use:     "scan TABLE",
		Short:   "List the rows of a table in the order of their keys",
		Long:    "List the rows of a table in the order of their keys. " + aboutRows,
		Example: "  logmesh table scan bank.accounts --limit 10",
		Args:    exactArgs("TABLE"),
	}, func(ctx context.Context, c *api.Client, args []string) error {
		if limit < 0 {
			return usagef("--limit %d: it must be 0 (all) or more", limit)
		}
		table, err := a.findTable(ctx, c, args[0])
		if err != nil {
			return err
		}
		q := api.RowQuery{Table: table, Read: a.read()}
		return a.pages(ctx, limit, func(ctx context.Context, size int) (int, bool, error) {
			q.Limit = size
			page, err := c.Rows(ctx, q)
			if err != nil {
				return 0, false, err
			}
			for _, row := range page.Rows {
				if err := a.printRow(row); err != nil {
					return 0, false, err
				}
				q.After = row.ID
			}
			return len(page.Rows), page.More, nil
		})
	})
	a.readFlag(cmd)
	cmd.Flags().IntVar(&limit, "limit", 0, "maximum number of rows; 0: all")
	return a.jsonFlag(cmd, "print one {id, key, value} a line")
}

func (a *app) tableGet() *cobra.Command {
	cmd := a.request(&cobra.Command{
		Use:         "get TABLE KEY",
		Annotations: takesText,
		Short:       "Print a row of a table",
		Long:        "Print the row with a key that is one text, number, time, true or false. " + aboutRows,
		Example:     "  logmesh table get bank.accounts ada",
		Args:        exactArgs("TABLE", "KEY"),
	}, func(ctx context.Context, c *api.Client, args []string) error {
		table, err := a.findTable(ctx, c, args[0])
		if err != nil {
			return err
		}
		page, err := c.Rows(ctx, api.RowQuery{Table: table, Key: args[1], Read: a.read()})
		if err != nil {
			return err
		}
		if len(page.Rows) == 0 {
			return fmt.Errorf("%s has no row %q (read at index %d)", table, args[1], page.Index)
		}
		return a.printRow(page.Rows[0])
	})
	a.readFlag(cmd)
	return a.jsonFlag(cmd, "print {id, key, value}")
}

// findTable finds a table by its text.
func (a *app) findTable(ctx context.Context, c *api.Client, text string) (tables.Table, error) {
	ctx, cancel := a.limit(ctx)
	defer cancel()
	all, err := c.Tables(ctx, a.read())
	if err != nil {
		return tables.Table{}, err
	}
	var names []string
	for _, t := range all.Tables {
		if t.String() == text {
			return t, nil
		}
		names = append(names, quoted(t.String()))
	}
	if len(names) == 0 {
		return tables.Table{}, errors.New("no table has rows")
	}
	return tables.Table{}, hinted(fmt.Errorf("no table %q has rows", text), "there are: %s", strings.Join(names, ", "))
}

func (a *app) printRow(row tables.Row) error {
	if a.json {
		return a.encode(row)
	}
	_, err := fmt.Fprintf(a.out, "%s\t%s\n", quoted(row.Key), show.Clean(row.Value))
	return err
}
