/**
 * Measures the overhead of serializing with a registered schema, compared with the format's library alone. Both run
 * alternately in one process, and the result is the CPU time per record.
 */
import { Ajv } from 'ajv'
import avsc from 'avsc'
import { type Serde, serde } from '../../../src/app/sdk/index.ts'
import { descriptorOf } from '../../../src/features/schemas/core/protobuf/write-descriptor.ts'
import {
  linkedFile,
  messageIn,
  protobufLibrary,
} from '../../../src/features/schemas/host/protobuf/protobuf-library.ts'
import { type Row, type Suite } from '../row.ts'
import { rowOf } from '../alternate.ts'
import { registryBindingOf } from '../../property/schemas/registered-serde.ts'

const order = {
  id: 'order-4711',
  customer: 'ann',
  items: [
    { name: 'tea', count: 2, price: 3.5 },
    { name: 'jam', count: 1, price: 4.25 },
  ],
}
type Order = typeof order

const text = { type: 'string' }
const avroItem = [
  { name: 'name', ...text },
  { name: 'count', type: 'int' },
  { name: 'price', type: 'double' },
]
const avro = {
  type: 'record',
  name: 'Order',
  fields: [
    { name: 'id', ...text },
    { name: 'customer', ...text },
    {
      name: 'items',
      type: { type: 'array', items: { type: 'record', name: 'Item', fields: avroItem } },
    },
  ],
}
const jsonItem = {
  type: 'object',
  properties: { name: text, count: { type: 'integer' }, price: { type: 'number' } },
}
const json = {
  type: 'object',
  properties: { id: text, customer: text, items: { type: 'array', items: jsonItem } },
}
const proto = `syntax = "proto3"; message Order { string id = 1; string customer = 2; repeated Item items = 3; }
  message Item { string name = 1; int32 count = 2; double price = 3; }`

export const schemas: Suite = async ({ isQuick }) => {
  const type = avsc.Type.forSchema(avro as avsc.Schema)
  const { create, toBinary } = protobufLibrary()
  const message = messageIn(
    linkedFile([descriptorOf({ text: proto, imports: [] }, 'order.proto')]),
    'Order',
  )
  const validate = new Ajv().compile(json)
  const compared = (
    name: string,
    schemaSerde: Serde<Order>,
    libraryOnly: (value: Order) => unknown,
  ): Row => {
    // The serializer that a producer uses once the schema ID is known.
    const { serialize } = registryBindingOf(schemaSerde).bound(() => 7, [])
    const measurePair = () => ({
      ours: nanosecondsOf(serialize),
      theirs: nanosecondsOf(libraryOnly),
    })
    measurePair()
    const pairs = Array.from({ length: isQuick ? 21 : 101 }, measurePair)
    return rowOf(
      { name: `write an order, ${name}`, unit: 'ns', goal: 0.91, isLowerBetter: true },
      pairs,
    )
  }
  return Promise.resolve([
    compared('Avro', serde.avro<Order>(avro), (value) => type.toBuffer(value)),
    compared('Protobuf', serde.protobuf<Order>(proto), (value) =>
      toBinary(message, create(message, value)),
    ),
    compared(
      'JSON Schema',
      serde.json<Order>(json, { registry: true }),
      (value) => validate(value) && Buffer.from(JSON.stringify(value)),
    ),
  ])
}

function nanosecondsOf(write: (value: Order) => unknown): number {
  const count = 20_000
  const before = process.cpuUsage()
  for (let left = count; left > 0; left--) write(order)
  const { user, system } = process.cpuUsage(before)
  return ((user + system) * 1000) / count
}
