module aspen/bench/secrets_load

go 1.26.0

require aspen v0.0.0

replace aspen => ../../../bindings/go
