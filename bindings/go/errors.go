//go:build cgo

package aspen

import (
	"context"
	"errors"
	"fmt"
)

// A Code says what went wrong; the same numbers in every language. A Code is itself an error, so that
// errors.Is(err, aspen.ErrNotLeader) can ask for it.
type Code int32

// The codes. What each means, and whether it is retryable, is told by Code.Error and in Error.
var (
	ErrInvalidArgument  = codeNamed("INVALID_ARGUMENT")
	ErrLimitExceeded    = codeNamed("LIMIT_EXCEEDED")
	ErrNotFound         = codeNamed("NOT_FOUND")
	ErrAlreadyExists    = codeNamed("ALREADY_EXISTS")
	ErrPermissionDenied = codeNamed("PERMISSION_DENIED")
	ErrNotAMember       = codeNamed("NOT_A_MEMBER")
	ErrGrantExpired     = codeNamed("GRANT_EXPIRED")
	ErrTicketInvalid    = codeNamed("TICKET_INVALID")
	ErrWrongPeer        = codeNamed("WRONG_PEER")
	ErrProtocol         = codeNamed("PROTOCOL")
	ErrUnsupported      = codeNamed("UNSUPPORTED")
	ErrCancelled        = codeNamed("CANCELLED")
	ErrDeadlineExceeded = codeNamed("DEADLINE_EXCEEDED")
	ErrShutdown         = codeNamed("SHUTDOWN")
	ErrUnavailable      = codeNamed("UNAVAILABLE")
	ErrNotLeader        = codeNamed("NOT_LEADER")
	ErrConnectionLost   = codeNamed("CONNECTION_LOST")
	ErrOverloaded       = codeNamed("OVERLOADED")
	ErrSessionExpired   = codeNamed("SESSION_EXPIRED")
	ErrInUse            = codeNamed("IN_USE")
	ErrWrongNode        = codeNamed("WRONG_NODE")
	ErrCorrupt          = codeNamed("CORRUPT")
	ErrIO               = codeNamed("IO")
	ErrInternal         = codeNamed("INTERNAL")
	ErrCompacted        = codeNamed("COMPACTED")
	ErrQuotaExceeded    = codeNamed("QUOTA_EXCEEDED")
	ErrRemote           = codeNamed("REMOTE_ERROR")
	ErrFenced           = codeNamed("FENCED")
	ErrWrongKind        = codeNamed("WRONG_KIND")
	ErrBarrierBroken    = codeNamed("BARRIER_BROKEN")
	ErrBadRequest       = codeNamed("BAD_REQUEST")
	ErrBackpressure     = codeNamed("BACKPRESSURE")
)

// String is the code's name, such as "NOT_LEADER"; "UNKNOWN" of a code this package does not know.
func (c Code) String() string { return c.info().name }

// Error is the code's general text.
func (c Code) Error() string { return "aspen: " + c.info().text }

func (c Code) info() errorInfo {
	if c >= 1 && int(c) <= len(errorTable) {
		return errorTable[c-1]
	}
	return errorInfo{name: "UNKNOWN", number: int32(c), maybeApplied: true, text: fmt.Sprintf("error %d", int32(c))}
}

func codeNamed(name string) Code {
	for _, row := range errorTable {
		if row.name == name {
			return Code(row.number)
		}
	}
	panic("aspen: no error is named " + name)
}

// Applied tells what a failed change may have done.
type Applied uint8

const (
	AppliedNo    Applied = 0 // certainly not applied, now or later
	AppliedMaybe Applied = 1 // it may take effect, now or later
)

// String is "no" or "maybe".
func (a Applied) String() string {
	if a == AppliedNo {
		return "no"
	}
	return "maybe"
}

// An Error is a failed operation.
type Error struct {
	Code      Code
	Name      string  // of the code
	Message   string  // which thing, which limit, what to do
	Applied   Applied // of a change: whether it can have taken effect
	Retryable bool    // the same call may succeed later without anything being changed
	Revision  uint64  // of ErrCompacted: the oldest that is kept, the first that can be read or watched; else 0
	Status    int     // of ErrRemote: the application status that the handler gave; else 0
	// RemoteStack is, of ErrRemote, the handler's stack trace if its service sends them.
	RemoteStack string
	// RemoteMessage is, of a call that its handler failed or declined, the handler's exact message. It can contain
	// control characters.
	RemoteMessage string
	Reason        Reason // the cause, such as ReasonDiskFull; empty if the code says all that is known
	// Type is, of ErrRemote, the name of the handler's exception if its language has one, such as "KeyError".
	Type string
	// TimedOut says, of ErrRemote, that the job's last attempt has timed out.
	TimedOut bool

	cause    error
	metadata *ReplyMetadata // a pointer, which keeps the type comparable
	nested   bool           // it is about an operation's request or reply, so no fault of a handler's caller
}

// Headers returns the headers of a failed call's reply; nil if there are none.
func (e *Error) Headers() map[string]string {
	if e.metadata == nil {
		return nil
	}
	return e.metadata.Headers
}

// Trailers returns the trailers of a failed call's reply; nil if there are none.
func (e *Error) Trailers() map[string]string {
	if e.metadata == nil {
		return nil
	}
	return e.metadata.Trailers
}

func (e *Error) setMetadata(headers, trailers map[string]string) {
	if headers != nil || trailers != nil {
		e.metadata = &ReplyMetadata{Headers: headers, Trailers: trailers}
	}
}

func (e *Error) Error() string { return "aspen: " + e.Name + ": " + e.Message }

// Is reports whether target is the error's Code or Reason, or the context package's error for it.
func (e *Error) Is(target error) bool {
	if code, ok := target.(Code); ok {
		return code == e.Code
	}
	if reason, ok := target.(Reason); ok {
		return reason == e.Reason
	}
	return target == context.Canceled && e.Code == ErrCancelled ||
		target == context.DeadlineExceeded && e.Code == ErrDeadlineExceeded
}

// Unwrap gives the error of the context that ended the operation, if one did.
func (e *Error) Unwrap() error { return e.cause }

// An error of this package itself: nothing was sent, so nothing was applied.
func localError(code Code, message string) *Error {
	return &Error{Code: code, Name: code.String(), Message: message, Retryable: code.info().retryable,
		Reason: reasonOf(code, message)}
}

// The error of a context that was done while no operation was under way: before the call, or as `when` says.
func contextError(ctx context.Context, when string) *Error {
	code, message := ErrCancelled, "the context was cancelled "
	if ctx.Err() == context.DeadlineExceeded {
		code, message = ErrDeadlineExceeded, "the context's deadline passed "
	}
	err := localError(code, message+when)
	err.cause = ctx.Err()
	return err
}

// ErrConflict is what errors.Is asks a *ConflictError for.
var ErrConflict = errors.New("aspen: others have changed what this goes by")

// A ConflictError says that others changed what a transaction or branch goes by, so that nothing was changed.
type ConflictError struct {
	Message   string
	Retryable bool       // the same call may succeed later: of a transaction, not of a branch
	Conflicts []KeyRange // of a branch: the keys that others changed, of those it read or changed
}

func (e *ConflictError) Error() string { return "aspen: CONFLICT: " + e.Message }

// Is reports whether target is ErrConflict.
func (e *ConflictError) Is(target error) bool { return target == ErrConflict }
