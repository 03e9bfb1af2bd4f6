//go:build !linux

package doctor

import "context"

// otherNetwork reports false: only Linux has network namespaces.
func otherNetwork(context.Context, string) bool { return false }
