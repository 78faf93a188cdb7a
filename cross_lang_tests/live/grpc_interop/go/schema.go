package main

import (
	"os"

	pb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/types/descriptorpb"
)

// printSchema writes the FileDescriptorSet from which the other languages get their stubs.
func printSchema() error {
	data, err := proto.Marshal(&descriptorpb.FileDescriptorSet{File: []*descriptorpb.FileDescriptorProto{
		protodesc.ToFileDescriptorProto(pb.File_grpc_testing_empty_proto),
		protodesc.ToFileDescriptorProto(pb.File_grpc_testing_messages_proto),
		protodesc.ToFileDescriptorProto(pb.File_grpc_testing_test_proto),
	}})
	if err == nil {
		_, err = os.Stdout.Write(data)
	}
	return err
}
