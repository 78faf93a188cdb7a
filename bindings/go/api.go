package aspen

// #include <stdlib.h>
// #include "bridge.h"
import "C"

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"time"
	"unsafe"
)

// apiInputs converts the arguments of one generated function (*_gen.go). It keeps the first problem, and owns the C
// memory for values that cgo cannot pass in Go memory: those that lists and options point to.
type apiInputs struct {
	err    error
	blocks []unsafe.Pointer
}

var apiCallBytesMax = uint64(C.aspen_limit_get(C.ASPEN_LIMIT_ARGUMENT_BYTES))

// release frees the C memory. Until then it keeps the finalizer of target, a node or handle, from running.
func (in *apiInputs) release(target any) {
	for _, block := range in.blocks {
		C.free(block)
	}
	in.blocks = nil
	runtime.KeepAlive(target)
}

// allocate returns size bytes of C memory followed by a NUL.
func (in *apiInputs) allocate(size int) []byte {
	block := C.malloc(C.size_t(size + 1))
	in.blocks = append(in.blocks, block)
	memory := unsafe.Slice((*byte)(block), size+1)
	memory[size] = 0
	return memory
}

func (in *apiInputs) checkText(name, text string) {
	if in.err == nil && strings.IndexByte(text, 0) >= 0 {
		in.err = localError(ErrInvalidArgument, name+" must not contain a NUL character")
	}
}

func (in *apiInputs) text(name, text string) *C.char {
	in.checkText(name, text)
	return apiTerminated(text)
}

func (in *apiInputs) copiedText(name, text string) *C.char {
	in.checkText(name, text)
	return (*C.char)(unsafe.Pointer(&in.copiedBytes([]byte(text))[0]))
}

func (in *apiInputs) optionalText(name, text string) *C.char {
	if text == "" {
		return nil
	}
	return in.copiedText(name, text)
}

func (in *apiInputs) copiedBytes(data []byte) []byte {
	memory := in.allocate(len(data))
	copy(memory, data)
	return memory
}

// apiArray returns count zeroed items in C memory.
func apiArray[T any](in *apiInputs, count int) []T {
	var item T
	memory := in.allocate(count * int(unsafe.Sizeof(item)))
	for i := range memory { // the write barrier reads a pointer's old value
		memory[i] = 0
	}
	return unsafe.Slice((*T)(unsafe.Pointer(&memory[0])), count)
}

func (in *apiInputs) headers(name string, headers map[string]string) *C.aspen_header_t {
	if len(headers) == 0 {
		return nil
	}
	list := apiArray[C.aspen_header_t](in, len(headers))[:0]
	for key, value := range headers {
		list = append(list, C.aspen_header_t{name: in.copiedText(name, key), value: in.copiedText(name, value)})
	}
	return &list[0]
}

// textList keeps an empty list apart from none: a ticket with no list of permissions has all of them.
func (in *apiInputs) textList(name string, texts []string) **C.char {
	if texts == nil {
		return nil
	}
	list := apiArray[*C.char](in, len(texts)+1)
	for i, text := range texts {
		list[i] = in.copiedText(name, text)
	}
	return &list[0]
}

// bytesList copies all items into one block, so that a batch costs the same number of cgo calls as one item.
func (in *apiInputs) bytesList(name string, items [][]byte) *C.aspen_bytes_t {
	total := 0
	for _, item := range items {
		total += len(item)
	}
	if uint64(total) > apiCallBytesMax {
		in.err = localError(ErrLimitExceeded,
			fmt.Sprintf("`%s` is too large: one call takes at most %d bytes", name, apiCallBytesMax))
		return nil
	}
	memory := in.allocate(total)
	list := apiArray[C.aspen_bytes_t](in, len(items)+1)
	for i, item := range items {
		list[i] = C.aspen_bytes_t{data: unsafe.Pointer(&memory[0]), size: C.size_t(len(item))}
		memory = memory[copy(memory, item):]
	}
	return &list[0]
}

func (in *apiInputs) u32List(items []uint32) *C.uint32_t {
	list := apiArray[uint32](in, len(items)+1)
	copy(list, items)
	return (*C.uint32_t)(&list[0])
}

// run starts an operation and waits for it. One without error is the caller's to free.
func (in *apiInputs) run(ctx context.Context, node *Node,
	begin func(*C.aspen_cq_t, C.uint64_t, **C.aspen_op_t) C.int32_t) (*operation, error) {
	if in.err != nil {
		return nil, in.err
	}
	return node.run(ctx, func(queue *C.aspen_cq_t, tag C.uint64_t) C.aspen_go_started_t {
		var op *C.aspen_op_t
		status := begin(queue, tag, &op)
		in.release(nil) // the engine has its own copies
		return C.aspen_go_started_t{op: op, status: status}
	})
}

func (in *apiInputs) answer(post func() C.int32_t) error {
	if in.err != nil {
		return in.err
	}
	if code := Code(post()); code != C.ASPEN_OK {
		return localError(code, code.info().text)
	}
	return nil
}

func apiTerminated(text string) *C.char {
	memory := make([]byte, len(text)+1)
	copy(memory, text)
	return (*C.char)(unsafe.Pointer(&memory[0]))
}

// apiErrorText escapes NULs, because refusing the message would lose the failure.
func apiErrorText(text string) *C.char { return apiTerminated(strings.ReplaceAll(text, "\x00", `\0`)) }

func apiBytes(data unsafe.Pointer, size C.size_t) []byte {
	return append([]byte{}, borrow((*C.uint8_t)(data), size)...)
}

func apiStrings(texts **C.char, count C.size_t) []string {
	return apiList(texts, count, func(text *C.char) string { return C.GoString(text) })
}

func apiHeaders(items *C.aspen_header_t, count C.size_t) map[string]string {
	if count == 0 {
		return nil
	}
	headers := make(map[string]string, count)
	for _, item := range unsafe.Slice(items, count) {
		headers[C.GoString(item.name)] = C.GoString(item.value)
	}
	return headers
}

func apiTime(unixMs int64) time.Time {
	if unixMs == 0 {
		return time.Time{}
	}
	return time.UnixMilli(unixMs)
}

func apiUnixMs(at time.Time) int64 {
	if at.IsZero() {
		return 0
	}
	if at.UnixMilli() < 1 {
		return 1
	}
	return at.UnixMilli()
}

func apiFlag(value bool) C.uint8_t {
	if value {
		return 1
	}
	return 0
}

func apiBool(flag C.uint8_t) bool { return flag != 0 }

// apiTexts holds the text fields of the previous record of a list. Neighbours often have the same, and then share them.
type apiTexts [4]struct {
	from *C.char
	text string
}

// get converts a record's text field with that index. A record that is not in a list has nil for t.
func (t *apiTexts) get(index int, from *C.char) string {
	if from == nil || *from == 0 {
		return ""
	}
	if t == nil || index >= len(t) {
		return C.GoString(from)
	}
	last := &t[index]
	if from != last.from && !apiEquals(from, last.text) {
		last.text = C.GoString(from)
	}
	last.from = from
	return last.text
}

// apiEquals reads no further than the NUL of from, because text has none.
func apiEquals(from *C.char, text string) bool {
	for i := 0; i < len(text); i++ {
		if *(*byte)(unsafe.Add(unsafe.Pointer(from), i)) != text[i] {
			return false
		}
	}
	return *(*byte)(unsafe.Add(unsafe.Pointer(from), len(text))) == 0
}

func apiRecords[From, To any](items *From, count C.size_t, convert func(From, *apiTexts) To) []To {
	var texts apiTexts
	list := make([]To, count)
	for i, item := range unsafe.Slice(items, count) {
		list[i] = convert(item, &texts)
	}
	return list
}

func apiList[From, To any](items *From, count C.size_t, convert func(From) To) []To {
	list := make([]To, count)
	for i, item := range unsafe.Slice(items, count) {
		list[i] = convert(item)
	}
	return list
}
