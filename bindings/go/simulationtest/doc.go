// Package simulationtest tests aspen.Simulate, which needs the build tag aspensim. `make test-long` runs it.
package simulationtest
