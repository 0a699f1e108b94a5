// Does the jobs of serializers.py with Confluent's serializers for Go.
package main

import (
	"encoding/json"
	"os"

	"github.com/confluentinc/confluent-kafka-go/v2/kafka"
	sr "github.com/confluentinc/confluent-kafka-go/v2/schemaregistry"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/avrov2"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/jsonschema"
	"github.com/confluentinc/confluent-kafka-go/v2/schemaregistry/serde/protobuf"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

type job struct {
	URL, Topic          string
	Schema              sr.SchemaInfo
	Registers, InHeader bool
	Bytes, Header       []byte
	Value               json.RawMessage
}

type Money struct {
	Cents int32 `json:"cents" avro:"cents"`
}

type Order struct {
	Item  string `json:"item" avro:"item"`
	Price Money  `json:"price" avro:"price"`
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func write(job job, client sr.Client, message proto.Message) map[string]any {
	config := *serde.NewSerializerConfig()
	config.AutoRegisterSchemas = job.Registers
	config.UseLatestVersion = !job.Registers && job.Schema.SchemaType != "PROTOBUF"
	var writer serde.Serializer
	var base *serde.BaseSerializer
	var value any = &Order{}
	check(json.Unmarshal(job.Value, value))
	switch job.Schema.SchemaType {
	case "AVRO":
		one := must(avrov2.NewSerializer(client, serde.ValueSerde, &avrov2.SerializerConfig{SerializerConfig: config}))
		writer, base = one, &one.BaseSerializer
	case "JSON":
		one := must(jsonschema.NewSerializer(client, serde.ValueSerde, &jsonschema.SerializerConfig{SerializerConfig: config}))
		writer, base = one, &one.BaseSerializer
	default:
		one := must(protobuf.NewSerializer(client, serde.ValueSerde, &protobuf.SerializerConfig{SerializerConfig: config}))
		check(protojson.Unmarshal(job.Value, message))
		writer, base, value = one, &one.BaseSerializer, message
	}
	if job.InHeader {
		base.SchemaIDSerializer = serde.HeaderSchemaIDSerializer
	}
	headers, bytes, err := writer.SerializeWithHeaders(job.Topic, value)
	check(err)
	return map[string]any{"bytes": bytes, "header": append(headers, kafka.Header{})[0].Value}
}

func read(job job, client sr.Client, message proto.Message) any {
	var headers []kafka.Header
	if len(job.Header) > 0 {
		headers = []kafka.Header{{Key: "__value_schema_id", Value: job.Header}}
	}
	var reader serde.Deserializer
	switch job.Schema.SchemaType {
	case "AVRO":
		reader = must(avrov2.NewDeserializer(client, serde.ValueSerde, avrov2.NewDeserializerConfig()))
	case "JSON":
		reader = must(jsonschema.NewDeserializer(client, serde.ValueSerde, jsonschema.NewDeserializerConfig()))
	default:
		one := must(protobuf.NewDeserializer(client, serde.ValueSerde, protobuf.NewDeserializerConfig()))
		check(one.ProtoRegistry.RegisterMessage(message.ProtoReflect().Type()))
		return json.RawMessage(protojson.Format(must(one.DeserializeWithHeaders(job.Topic, headers, job.Bytes)).(proto.Message)))
	}
	var order Order
	check(reader.DeserializeWithHeadersInto(job.Topic, headers, job.Bytes, &order))
	return order
}

func main() {
	var files descriptorpb.FileDescriptorSet
	check(proto.Unmarshal(must(os.ReadFile(os.Args[1])), &files))
	order := must(must(protodesc.NewFiles(&files)).FindDescriptorByName("shop.Order")).(protoreflect.MessageDescriptor)
	var jobs []job
	check(json.NewDecoder(os.Stdin).Decode(&jobs))
	var results []map[string]any
	for _, job := range jobs {
		client, message := must(sr.NewClient(sr.NewConfig(job.URL))), dynamicpb.NewMessage(order)
		if job.Bytes == nil {
			results = append(results, write(job, client, message))
		} else {
			results = append(results, map[string]any{"value": read(job, client, message)})
		}
	}
	check(json.NewEncoder(os.Stdout).Encode(results))
}
