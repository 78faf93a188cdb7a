//go:build !cgo

package aspen

// Without cgo this is the package's only file, so this deliberate type error is the only message.
const _ int = "aspen needs cgo: install a C compiler and set CGO_ENABLED=1"
