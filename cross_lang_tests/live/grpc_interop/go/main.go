// Prints the schema of grpc-go's interop service.
package main

import (
	"log"
	"os"
)

func main() {
	if len(os.Args) != 2 || os.Args[1] != "schema" {
		log.Fatal("usage: interop schema")
	}
	if err := printSchema(); err != nil {
		log.Fatal(err)
	}
}
