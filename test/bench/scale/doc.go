// Package scale has benchmarks that run each public operation at the sizes N and 10 N, in memory and
// on Redis, and report the ratio of the CPU times of client and server:
//
//	go test ./scale -bench . -benchtime 3x -timeout 1h
package scale
