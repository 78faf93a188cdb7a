module programs

go 1.27

require (
	aspen v0.0.0
	go.uber.org/goleak v1.3.0
)

// The tests replace it with the package.
replace aspen => ../../../../bindings/go
