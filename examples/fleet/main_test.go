package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFleet(t *testing.T) {
	var out strings.Builder
	require.NoError(t, run(t.Context(), t.TempDir(), &out))
	for _, line := range []string{
		"oslo is denied a new price: true", "oslo has 80 % of its paper", "bergen has 5 % of its paper",
		"price/tea was set to 250 by one of the servers, node ", "offline, tea costs 250",
	} {
		require.Contains(t, out.String(), line)
	}
}
