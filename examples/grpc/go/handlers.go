// Package stock has the handlers of ../stock.proto. They are the same for gRPC and for aspen.
package stock

//go:generate protoc -I .. --go_out=. --go_opt=module=stock --go-grpc_out=. --go-grpc_opt=module=stock stock.proto

import (
	"context"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"

	pb "stock/stockpb"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Handlers implement pb.StockServer.
type Handlers struct {
	pb.UnimplementedStockServer
	mu     sync.Mutex
	counts map[string]int64
}

// NewHandlers returns handlers with the initial stock.
func NewHandlers() *Handlers {
	return &Handlers{counts: map[string]int64{"tea": 3, "teapot": 1, "cup": 12}}
}

func (h *Handlers) Get(_ context.Context, item *pb.Item) (*pb.Level, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	count, known := h.counts[item.Name]
	if !known {
		return nil, status.Errorf(codes.NotFound, "no such item: %s", item.Name)
	}
	return &pb.Level{Name: item.Name, Count: count}, nil
}

func (h *Handlers) List(prefix *pb.Item, stream pb.Stock_ListServer) error {
	h.mu.Lock()
	counts := maps.Clone(h.counts)
	h.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		if !strings.HasPrefix(name, prefix.Name) {
			continue
		}
		if err := stream.Send(&pb.Level{Name: name, Count: counts[name]}); err != nil {
			return err
		}
	}
	return nil
}

func (h *Handlers) Deliver(stream pb.Stock_DeliverServer) error {
	var total int64
	for {
		delivery, err := stream.Recv()
		if err == io.EOF {
			return stream.SendAndClose(&pb.Level{Count: total})
		} else if err != nil {
			return err
		}
		h.mu.Lock()
		h.counts[delivery.Name] += delivery.Count
		h.mu.Unlock()
		total += delivery.Count
	}
}

func (h *Handlers) Check(stream pb.Stock_CheckServer) error {
	for {
		item, err := stream.Recv()
		if err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		level, err := h.Get(stream.Context(), item)
		if err != nil {
			return err
		}
		if err := stream.Send(level); err != nil {
			return err
		}
	}
}
