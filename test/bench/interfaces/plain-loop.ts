/**
 * The peer of `sluice produce` and `sluice consume` in a format: the script that a user would write with the SDK and the
 * format's parser. It validates nothing, rounds large numbers, and uses no transaction.
 *
 * Arguments: BOOTSTRAP TOPIC SHAPE, then `csv-in|jsonl-in|avro-in FILE` or `csv-out|jsonl-out|avro-out COUNT`.
 */
import { once } from 'node:events'
import { createReadStream } from 'node:fs'
import { createInterface } from 'node:readline'
import { Client, serde } from '../../../src/app/sdk/index.ts'
import { avroSchemaOf, type Order, type Shape, shapes } from './orders.ts'

const [bootstrap = '', name = '', shapeName, job = '', argument = ''] = process.argv.slice(2)
const shape = shapeName as Shape
await using client = new Client({ bootstrap })
const value = job.startsWith('avro') ? serde.avro<Order>(avroSchemaOf(shape)) : serde.json<Order>()
const topic = client.topic(name, { key: serde.string, value })

async function write<T>(rows: AsyncIterable<T>, orderOf: (row: T) => Order): Promise<void> {
  const producer = client.producer()
  let records: { key: string; value: Order }[] = []
  for await (const row of rows) {
    const order = orderOf(row)
    if (records.push({ key: order.customer, value: order }) < shapes[shape].callRecordCount)
      continue
    await producer.sendMany(topic, records)
    records = []
  }
  await producer.sendMany(topic, records)
  await producer.flush()
}

async function print(lineOf: (order: Order) => string): Promise<void> {
  let leftCount = Number(argument)
  for await (const batch of client.consumer({ from: 'earliest' }).batches(topic)) {
    let text = ''
    for (const record of batch) {
      text += `${lineOf(record.value)}\n`
      leftCount -= 1
    }
    if (!process.stdout.write(text)) await once(process.stdout, 'drain')
    if (leftCount <= 0) return
  }
}

function csvCellOf(field: Order[string]): string {
  const text = String(field)
  return /[",\r\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text
}

if (job === 'csv-in') {
  const { parse } = await import('csv-parse')
  await write<Order>(createReadStream(argument).pipe(parse({ columns: true })), (row) => row)
} else if (job.endsWith('-in'))
  await write(createInterface(createReadStream(argument)), (line) => JSON.parse(line) as Order)
else if (job === 'csv-out') await print((order) => Object.values(order).map(csvCellOf).join(','))
else await print((order) => JSON.stringify(order))
