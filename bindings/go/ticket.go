package aspen

// #include <stdlib.h>
// #include "bridge.h"
import "C"

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"strings"
	"time"
	"unsafe"
)

// A TicketOption bounds what a ticket allows.
type TicketOption func(*ticketOptions)

type ticketOptions struct {
	roles  []string
	prefix []byte   // nil: not given
	allow  []string // likewise
	tags   []string // likewise
}

// WithRoles says what a ticket's holders may become: "client" (use the store), "member" (hold its data, vote, and change
// who the members are), or both. Without it, or without any role: all that can be, and with WithPrefix a client.
func WithRoles(roles ...string) TicketOption {
	return func(options *ticketOptions) { options.roles = roles }
}

// WithPrefix has a ticket, of clients, allow only keys that begin with this, of at most 255 bytes. Every key
// begins with an empty prefix.
func WithPrefix(prefix []byte) TicketOption {
	return func(options *ticketOptions) { options.prefix = append([]byte{}, prefix...) }
}

// WithAllow makes a client's ticket with only these permissions, such as "kv-read:app/". It may be given several times,
// but not together with WithPrefix.
func WithAllow(permissions ...string) TicketOption {
	return func(options *ticketOptions) {
		options.allow = append(append([]string{}, options.allow...), permissions...)
	}
}

// WithTags lets a ticket's holders claim only these tags, or none. "role=*" allows a prefix, and they always have a
// "+tenant=acme".
func WithTags(rules ...string) TicketOption {
	return func(options *ticketOptions) {
		options.tags = append(append([]string{}, options.tags...), rules...)
	}
}

// Ticket makes a text with which others can Join or Connect, for as long as valid (0: as long as can be). Whoever holds
// it can do so too: treat it like a password. It names the members there are now; one of them has to be there when it is
// used. Any node that came by a ticket can make one, for no more than it may itself. Errors: ErrUnsupported on an
// embedded node, ErrPermissionDenied for more than that, ErrInvalidArgument, also when the node's own ticket was handed
// on twice before.
func (n *Node) Ticket(ctx context.Context, valid time.Duration, options ...TicketOption) (string, error) {
	var given ticketOptions
	for _, option := range options {
		option(&given)
	}
	var roles C.uint32_t
	for _, role := range given.roles {
		switch role {
		case "client":
			roles |= C.ASPEN_ROLE_CLIENT
		case "member":
			roles |= C.ASPEN_ROLE_MEMBER
		default:
			return "", localError(ErrInvalidArgument, "a ticket has the roles client and member, not "+role)
		}
	}
	if roles == 0 && given.prefix != nil {
		roles = C.ASPEN_ROLE_CLIENT
	}
	var in apiInputs
	defer in.release(nil)
	var allow **C.char
	if given.allow != nil {
		allow = in.textList("a permission", given.allow)
	}
	tags := in.textList("a tag", given.tags)
	if in.err != nil {
		return "", in.err
	}
	p := lend(given.prefix)
	op, err := n.run(ctx, func(queue *C.aspen_cq_t, tag C.uint64_t) C.aspen_go_started_t {
		return C.aspen_go_ticket(n.pointer, C.int64_t(valid), roles, allow, C.size_t(len(given.allow)),
			tags, C.size_t(len(given.tags)),
			(*C.uint8_t)(unsafe.Pointer(&p[0])), C.size_t(len(given.prefix)), timeout(ctx), queue, tag)
	})
	if err != nil {
		return "", err
	}
	defer op.free()
	return C.GoString(op.result.text), nil
}

// A Peer is a node that a ticket names.
type Peer struct {
	NodeID  string `json:"node_id"`
	Address string `json:"address"`
}

// TicketInfo is what a ticket says.
type TicketInfo struct {
	ID             string   `json:"id"` // names the ticket to Revoke; not a secret
	NetworkID      string   `json:"network_id"`
	Peers          []Peer   `json:"peers"`
	Roles          []string `json:"roles"`             // what its holder may become: client, member
	Prefix         []byte   `json:"-"`                 // of the keys it allows; empty: all
	NotAfterUnixNs uint64   `json:"not_after_unix_ns"` // when it expires; 0: never
	Allow          []string `json:"allow"`             // all its permissions, such as "kv-read:app/"
	Tags           []string `json:"tags"`              // the rules for the tags that its holders may claim; nil: any
}

// InspectTicket checks a ticket without using it. Errors: ErrTicketInvalid, ErrGrantExpired.
func InspectTicket(ticket string) (*TicketInfo, error) {
	if strings.IndexByte(ticket, 0) >= 0 {
		return nil, localError(ErrTicketInvalid, "a ticket has no NUL in it")
	}
	copied := C.CString(ticket)
	defer C.free(unsafe.Pointer(copied))
	var op *C.aspen_op_t
	if status := C.aspen_ticket_inspect(copied, &op); status != C.ASPEN_OK {
		code := Code(status)
		return nil, localError(code, code.info().text)
	}
	defer C.aspen_op_free(op)
	if code := Code(C.aspen_op_status(op)); code != 0 {
		return nil, localError(code, C.GoString(C.aspen_op_message(op)))
	}
	var document struct {
		TicketInfo
		PrefixHex string `json:"prefix_hex"`
	}
	err := json.Unmarshal([]byte(C.GoString(C.aspen_op_text(op))), &document)
	if err == nil {
		document.Prefix, err = hex.DecodeString(document.PrefixHex)
	}
	if err != nil {
		return nil, localError(ErrInternal, "the ticket's content is not what this package expects: "+err.Error())
	}
	return &document.TicketInfo, nil
}
