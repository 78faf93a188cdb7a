module docs_test

go 1.27

require (
	aspen v0.0.0
	github.com/automerge/automerge-go v0.0.0-20230903201930-b80ce8aadbb9
)

replace aspen => ../../../../bindings/go
