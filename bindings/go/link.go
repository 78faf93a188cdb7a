package aspen

// In a checkout, the package uses that checkout's header and library. `make packages` replaces this file with one
// that uses pkg-config.

// #cgo CFLAGS: -I${SRCDIR}/../../capi/include
// #cgo LDFLAGS: -L${SRCDIR}/../../build/release/lib -Wl,-rpath,${SRCDIR}/../../build/release/lib
// #cgo !aspensim LDFLAGS: -laspen
// #cgo aspensim LDFLAGS: -laspen_sim
import "C"
