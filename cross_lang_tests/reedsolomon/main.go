// Command reedsolomon prints the parity that klauspost/reedsolomon computes with its Cauchy matrix, which shares no
// code with ISA-L. core/modules/blob/erasure_test.cc compares aspen's parity with that output, parity.txt.
//
// A line has the code, the input's size, the shard's number and its bytes in hex.
package main

import (
	"flag"
	"fmt"
	"log"
	"os"
	"strings"

	"github.com/klauspost/reedsolomon"
)

func input(size int) []byte {
	bytes := make([]byte, size)
	state := uint32(1)
	for i := range bytes {
		state = state*1664525 + 1013904223
		bytes[i] = byte(state >> 24)
	}
	return bytes
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	check := flag.String("check", "", "fail unless this file has the output")
	flag.Parse()
	var out strings.Builder
	for _, code := range [][2]int{{2, 1}, {4, 2}, {6, 5}, {10, 4}, {10, 6}, {2, 5}, {15, 1}} {
		k, m := code[0], code[1]
		encoder, err := reedsolomon.New(k, m, reedsolomon.WithCauchyMatrix())
		must(err)
		for _, size := range []int{1, 3 * k, 65*k + 1} {
			shards, err := encoder.Split(input(size))
			must(err)
			must(encoder.Encode(shards))
			for number := k; number < k+m; number++ {
				fmt.Fprintf(&out, "%d+%d %d %d %x\n", k, m, size, number, shards[number])
			}
		}
	}
	if *check == "" {
		fmt.Print(out.String())
		return
	}
	recorded, err := os.ReadFile(*check)
	must(err)
	if string(recorded) != out.String() {
		log.Fatalf("%s is not what the library computes", *check)
	}
}
