module pipeline

go 1.27

require aspen v0.0.0

replace aspen => ../../bindings/go
