//go:build go1.21

package aspen

// #include "bridge.h"
import "C"

import (
	"bufio"
	"context"
	"log/slog"
	"os"
	"strconv"
	"strings"
	"time"
)

var slogLevels = [...]slog.Level{slog.LevelDebug, slog.LevelInfo, slog.LevelWarn, slog.LevelError}

// LogToSlog sends the engine's log to the logger (nil: slog.Default), from the lowest level that it accepts now. It
// applies to all nodes of the process, and replaces an earlier call or LogToStderr. LogToStderr(LogOff) ends it.
// It needs Go 1.21.
func LogToSlog(logger *slog.Logger) error {
	if logger == nil {
		logger = slog.Default()
	}
	level := LogDebug
	for level < LogOff && !logger.Enabled(context.Background(), slogLevels[level]) {
		level++
	}
	reader := C.aspen_log_pipe(C.int32_t(level))
	if reader < 0 {
		return localError(ErrIO, "cannot open the log's pipe: the process is out of file descriptors")
	}
	go forwardLog(os.NewFile(uintptr(reader), "aspen log"), logger.Handler())
	return nil
}

func forwardLog(pipe *os.File, handler slog.Handler) {
	defer pipe.Close()
	ctx := context.Background()
	for lines := bufio.NewScanner(pipe); lines.Scan(); {
		fields := strings.SplitN(lines.Text(), " ", 3)
		level := slogLevels[fields[0][0]-'0']
		nanoseconds, _ := strconv.ParseInt(fields[1], 10, 64)
		if handler.Enabled(ctx, level) {
			_ = handler.Handle(ctx, slog.NewRecord(time.Unix(0, nanoseconds), level, fields[2], 0))
		}
	}
}
