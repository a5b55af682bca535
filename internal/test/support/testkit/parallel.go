package testkit

import (
	"flag"
	"runtime"
	"strconv"
)

// ParallelAtLeast makes go test run n parallel tests of this package at a time if it would run fewer, unless its flag -parallel says another number
// than the default. Call it first in TestMain.
func ParallelAtLeast(n int) {
	flag.Parse()
	parallel, processors := flag.Lookup("test.parallel").Value, runtime.GOMAXPROCS(0)
	if processors >= n || parallel.String() != strconv.Itoa(processors) {
		return
	}
	if err := parallel.Set(strconv.Itoa(n)); err != nil {
		panic(err)
	}
}
