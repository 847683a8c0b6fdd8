/**
 * Three schema registry clients exchange Avro, JSON Schema and Protobuf records with the SDK, using Sluice's registry
 * over HTTP. Part of `npm run interop`.
 */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { Client, type Serde, serde, topic } from '../../src/app/sdk/index.ts'
import { descriptorOf } from '../../src/features/schemas/core/protobuf/write-descriptor.ts'
import { startTemporaryCluster } from '../processes/temporary-cluster.ts'
import { runWithConfluentKafka } from './confluent-python.ts'
import { cachedDownload } from './download-cache.ts'
import { outputOf } from './external-programs.ts'

const value = { item: 'tea', count: 2 }
const fields = 'string item = 1; int32 count = 2;'
const schemas = {
  avro: '{"type":"record","name":"Order","namespace":"shop","fields":[{"name":"item","type":"string"},{"name":"count","type":"int"}]}',
  json: '{"type":"object","title":"Order","properties":{"item":{"type":"string"},"count":{"type":"integer"}}}',
  protobuf: `syntax = "proto3"; package shop; import "google/protobuf/timestamp.proto"; message Bill {}
    message Order { ${fields} google.protobuf.Timestamp paid_at = 3; map<string, Bill> bills = 4; optional bool gift = 5; }`,
  plain: `syntax = "proto3"; package shop; message Order { ${fields} }`,
}
const serdes: Readonly<Record<string, Serde<unknown>>> = {
  avro: serde.avro<unknown>(schemas.avro),
  json: serde.json<unknown>(JSON.parse(schemas.json) as object, { registry: true }),
  protobuf: serde.protobuf<unknown>(schemas.protobuf, { message: 'Order' }),
  plain: serde.protobuf<unknown>(schemas.plain),
}
const limitMs = 280_000
const programOf = (name: string): string => new URL(`registry/${name}`, import.meta.url).pathname

async function runNode(name: string, url: string, input: string): Promise<string> {
  const packages = [
    '@kafkajs/confluent-schema-registry@4.1.0',
    '@confluentinc/schemaregistry@1.10.1',
  ]
  const cwd = await cachedDownload('registry-clients-1', async (dir) => {
    await writeFile(join(dir, 'package.json'), '{}')
    await outputOf('npm', ['install', '--no-audit', '--no-fund', '--ignore-scripts', ...packages], {
      cwd: dir,
      limitMs,
    })
  })
  return outputOf(process.execPath, [programOf('node-clients.cjs'), url, name], {
    cwd,
    input,
    limitMs,
  })
}

async function runPython(_: string, url: string, input: string): Promise<string> {
  return runWithConfluentKafka('python_client.py', url, input)
}

test.skipIf(process.env['INTEROP'] !== 'all').for([
  ['kafkajs', runNode],
  ['confluent', runNode],
  ['python', runPython],
] as const)(
  'the %s client and the SDK read each other’s records, and register the same schemas (only in `npm run interop`)',
  async ([name, run]) => {
    await using cluster = await startTemporaryCluster({ nodeCount: 1 })
    await using client = new Client({ bootstrap: cluster.bootstrap })
    const producer = client.producer()
    const recordAt = async (format: string, offset: number) => {
      const handle = topic(format, { value: serdes[format] ?? (serde.bytes as Serde<unknown>) })
      for await (const record of client.consumer({ from: 'earliest' }).subscribe(handle))
        if (record.offset === offset) return record
      throw new Error(`${format} has no record ${offset}`)
    }
    const records: Record<string, string> = {}
    for (const [format, own] of Object.entries(serdes)) {
      await client.admin.createTopic(format, {
        partitions: 1,
        config: { 'sluice.schema.validation': 'true' },
      })
      await producer.send(topic(format, { value: own }), { value })
      records[format] = Buffer.from((await recordAt(format, 0)).raw().value ?? []).toString('hex')
    }
    const descriptor = Buffer.from(
      descriptorOf({ text: schemas.protobuf, imports: [] }, 'order.proto'),
    ).toString('hex')
    const printed = await run(
      name,
      `http://${cluster.status.nodes[0]?.http}`,
      JSON.stringify({ value, schemas, records, descriptor }),
    )
    const { written, ...rest } = JSON.parse(printed) as {
      readonly written: Readonly<Record<string, string>>
    }
    expect(rest).toEqual({ read: { avro: value, json: value, protobuf: value }, errorStatus: 409 })
    for (const [kind, hex] of Object.entries(written)) {
      const format = name === 'kafkajs' && kind === 'protobuf' ? 'plain' : kind
      await producer.send(format, { value: Buffer.from(hex, 'hex') })
      expect((await recordAt(format, 1)).value).toMatchObject(value)
      expect(await client.admin.schemas.list({ subject: `${format}-value` }), format).toHaveLength(
        1,
      )
    }
  },
)
