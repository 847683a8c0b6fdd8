/**
 * Exchanges records of seeded random Protobuf and JSON schemas with Confluent's Python serializers, in both directions
 * and across a schema change. Part of `npm run interop`. `SCHEMA_SEEDS` sets the number of cases per format.
 */
import { fromBinary } from '@bufbuild/protobuf'
import {
  type DescriptorProto,
  type FileDescriptorProto,
  FileDescriptorProtoSchema,
  FileDescriptorSetSchema,
} from '@bufbuild/protobuf/wkt'
import { expect, test } from 'vitest'
import { Client, type Serde, serde } from '../../src/app/sdk/index.ts'
import { ReadableRecords } from '../../src/features/schemas/admin/readable-records.ts'
import { seededRandom } from '../../src/base/random.ts'
import { builtInTexts, wellKnownFiles } from '../../src/features/schemas/core/protobuf/built-in.ts'
import { descriptorOf } from '../../src/features/schemas/core/protobuf/write-descriptor.ts'
import { startTemporaryCluster } from '../processes/temporary-cluster.ts'
import { drafts, randomJsonSchema } from '../property/schemas/random-json-schema.ts'
import { pick, randomProtobuf, withFields } from '../property/schemas/random-protobuf.ts'
import { readWith, writerOf } from '../property/schemas/registered-serde.ts'
import { outputOf } from './external-programs.ts'
import { confluentPython, pythonProtoc } from './registry/python-packages.ts'

interface PythonResult {
  readonly error?: string
  readonly read: readonly unknown[]
  readonly evolved: unknown
  readonly written: string
  readonly rejectsInvalid?: boolean
}

const seeds = Array.from({ length: Number(process.env['SCHEMA_SEEDS'] ?? 150) }, (_, seed) => seed)
const hexOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex')

/** Writes a value as the CLI does and as the SDK does. */
async function writeBoth(
  client: Client,
  of: Serde<unknown>,
  record: { name: string; value: unknown; message?: string },
) {
  const { name, value, message } = record
  const { schemaId, write } = await writerOf(client, of, `${name}-value`)
  const byCli = await new ReadableRecords(client).write({
    schemaId,
    json: JSON.stringify(value),
    ...(message !== undefined && { message }),
  })
  return { records: [byCli, write(await readWith(client, of, byCli))].map(hexOf), write }
}

async function shown(client: Client, bytes: Uint8Array): Promise<unknown> {
  return JSON.parse((await new ReadableRecords(client).read(bytes))?.json ?? '"unreadable"')
}

/** The newer schema drops a field, adds one, and narrows `amount` to 32 bits. */
async function protobufCase(client: Client, seed: number) {
  const [random, name] = [seededRandom(seed), `proto${seed}`]
  const base = randomProtobuf(random, name)
  const { imports, message } = base
  const text = withFields(base, 'optional int64 amount = 100; optional string dropped = 101;')
  const evolvedText = withFields(base, 'optional int32 amount = 100; repeated bool added = 102;')
  const amount = pick(random, [0, -7, 2 ** 31 - 1, 2 ** 31])
  const value = { ...base.value, amount: String(amount), dropped: 'x' }
  const of = serde.protobuf<unknown>(text, { message, imports })
  const { records, write } = await writeBoth(client, of, { name, value, message })
  const verify = async ({ read, evolved, written }: PythonResult): Promise<void> => {
    const evolvedValue = { ...base.value, amount: amount | 0, added: [] }
    expect.soft({ read, evolved }, name).toEqual({ read: [value, value], evolved: evolvedValue })
    const bytes = Buffer.from(written, 'hex')
    expect.soft(await shown(client, bytes), name).toEqual(value)
    expect.soft(await shown(client, write(await readWith(client, of, bytes))), name).toEqual(value)
    const newer = serde.protobuf<unknown>(evolvedText, { message, imports })
    if (amount === 2 ** 31)
      return expect(readWith(client, newer, bytes), name).rejects.toThrow('amount was written as')
    const rewritten = (await writerOf(client, newer, `${name}-value`)).write(
      await readWith(client, newer, bytes),
    )
    expect.soft(await shown(client, rewritten), name).toEqual(evolvedValue)
  }
  return { input: { name, text, evolvedText, imports, message, value, records }, verify }
}

/** The newer schema adds a property with a default, which only the SDK fills in. */
async function jsonCase(client: Client, seed: number) {
  const [random, name] = [seededRandom(seed), `json${seed}`]
  const { schema, imports, valid, invalid } = randomJsonSchema(random, pick(random, drafts), name)
  const evolvedSchema = {
    ...schema,
    properties: { ...(schema['properties'] as object), added: { type: 'integer', default: 1 } },
  }
  const of = serde.json<unknown>(schema, { registry: true, imports })
  const { records, write } = await writeBoth(client, of, { name, value: valid })
  const { references } = (await client.admin.schemas.version(`${name}-value`)).schema
  const verify = async ({ written, ...rest }: PythonResult): Promise<void> => {
    expect.soft(rest, name).toEqual({ read: [valid, valid], evolved: valid, rejectsInvalid: true })
    expect.soft(() => write(invalid), name).toThrow('payload')
    const bytes = Buffer.from(written, 'hex')
    expect
      .soft([await shown(client, bytes), await readWith(client, of, bytes)], name)
      .toEqual([valid, valid])
    const newer = serde.json<unknown>(evolvedSchema, { registry: true, imports })
    expect
      .soft(await readWith(client, newer, bytes), name)
      .toEqual({ ...(valid as object), added: 1 })
  }
  return { input: { name, schema, evolvedSchema, references, valid, invalid, records }, verify }
}

/** What records depend on: the names, numbers and types of fields and enum values. */
function declarationsOf({ messageType, enumType }: FileDescriptorProto): unknown {
  const messageOf = ({ name, field, nestedType, oneofDecl }: DescriptorProto): unknown => [
    name,
    field.map((one) => [
      one.name,
      one.number,
      one.label,
      one.type,
      one.typeName,
      Object.hasOwn(one, 'oneofIndex'),
    ]),
    nestedType.map(messageOf),
    oneofDecl.map((one) => one.name),
  ]
  return [
    messageType.map(messageOf),
    enumType.map(({ name, value }) => [name, value.map((one) => [one.name, one.number])]),
  ]
}

test.skipIf(process.env['INTEROP'] !== 'all')(
  'Confluent’s Python serializers and Sluice agree on random schemas and values (only in `npm run interop`)',
  async () => {
    const pythonPath = [await confluentPython(), await pythonProtoc()].join(':')
    await using cluster = await startTemporaryCluster({ nodeCount: 1 })
    await using client = new Client({ bootstrap: cluster.bootstrap })
    const [protobuf, json] = [[], []] as [
      Awaited<ReturnType<typeof protobufCase>>[],
      Awaited<ReturnType<typeof jsonCase>>[],
    ]
    for (const seed of seeds) {
      protobuf.push(await protobufCase(client, seed))
      json.push(await jsonCase(client, seed))
    }
    const input = JSON.stringify({
      protobuf: protobuf.map((one) => one.input),
      json: json.map((one) => one.input),
      builtIn: [...wellKnownFiles.keys(), ...builtInTexts.keys()],
    })
    const program = new URL('registry/python_differential.py', import.meta.url).pathname
    const args = [
      `PYTHONPATH=${pythonPath}`,
      'python3',
      program,
      `http://${cluster.status.nodes[0]?.http}`,
    ]
    const output = JSON.parse(await outputOf('env', args, { input, limitMs: 280_000 })) as Record<
      'protobuf' | 'json',
      readonly PythonResult[]
    > & { readonly builtIn: string }
    const results = [...output.protobuf, ...output.json]
    expect(results).toHaveLength(2 * seeds.length)
    for (const [at, one] of [...protobuf, ...json].entries()) {
      const result = results[at]
      expect.soft(result?.error, one.input.name).toBeUndefined()
      if (result !== undefined && result.error === undefined) await one.verify(result)
    }
    for (const file of fromBinary(FileDescriptorSetSchema, Buffer.from(output.builtIn, 'hex'))
      .file) {
      const text = builtInTexts.get(file.name)
      if (text === undefined) continue
      const own = fromBinary(
        FileDescriptorProtoSchema,
        descriptorOf({ text, imports: [] }, file.name),
      )
      expect.soft(declarationsOf(own), file.name).toEqual(declarationsOf(file))
    }
  },
  600_000,
)
