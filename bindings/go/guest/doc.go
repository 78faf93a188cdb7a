// Package guest has the host functions of a WebAssembly guest. aspen_guest.h documents each, and
// docs/guides/webassembly.md is the guide. It needs Go 1.24, GOOS=wasip1 and GOARCH=wasm.
//
// A program with a main function runs as a job. For services, daemons and children, mark functions with
// //go:wasmexport and build with -buildmode=c-shared. A call that waits stops all goroutines of the guest, and one that
// its grant does not allow ends it.
package guest
