package aspen

// #include <stdlib.h>
// #include "bridge.h"
import "C"

import "unsafe"

// A Reason names the cause of an Error more exactly than its Code. It is itself an error, so that
// errors.Is(err, aspen.ReasonDiskFull) can ask for it. Later releases may add others.
type Reason string

func (r Reason) Error() string { return string(r) }

// explain sets the fields that follow from the code and the message.
func (e *Error) explain() *Error {
	e.Reason = reasonOf(e.Code, e.Message)
	if e.Code == ErrRemote {
		text, size := C.CString(e.Message), C.size_t(0)
		defer C.free(unsafe.Pointer(text))
		name := C.aspen_error_type(text, &size)
		e.Type, e.TimedOut = C.GoStringN(name, C.int(size)), e.Reason == ReasonTimedOut
	}
	return e
}

func reasonOf(code Code, message string) Reason {
	text := C.CString(message)
	defer C.free(unsafe.Pointer(text))
	return Reason(C.GoString(C.aspen_error_reason(C.int32_t(code), text)))
}
