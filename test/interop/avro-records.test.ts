/**
 * Exchanges records of random Avro schemas with Apache Avro's Java library and Confluent's Python serializer, in both
 * directions and with an evolved reader schema. Part of `npm run interop`. `SEED` repeats a run.
 */
import { inspect, isDeepStrictEqual } from 'node:util'
import { expect, test } from 'vitest'
import { Client } from '../../src/app/sdk/index.ts'
import { branchName } from '../../src/features/schemas/core/avro/types.ts'
import { SchemaError } from '../../src/base/step-budget.ts'
import {
  type AvroCase,
  avroCases,
  converted,
  jsonCodec,
  jsonText,
  realOf,
  sdkCodec,
  sdkValue,
  typeOf,
} from '../golden/schema/avro-cases.ts'
import { ourVerdict } from '../golden/schema/avro-pairs.ts'
import { startTemporaryCluster } from '../processes/temporary-cluster.ts'
import { runWithAvro } from './avro-library.ts'
import { runWithConfluentKafka } from './confluent-python.ts'
import { isInstalled } from './external-programs.ts'

/** What the other library wrote, and what it read from Sluice's bytes. */
interface Result {
  readonly hex?: string
  readonly read?: unknown
  readonly resolved?: unknown
  readonly readFailure?: string
}

const seed = process.env['SEED'] ?? String(Date.now())
const isOff = process.env['INTEROP'] !== 'all'
/** Sluice rejects these, where other libraries return a value that differs from what was written. */
const lossPattern =
  /would round|not UTF-8|decimal\)|a decimal has|big-decimal|\((date|time)|Date cannot|its default/

const linesOf = (items: readonly object[]) =>
  items.map((item) => `${JSON.stringify(item)}\n`).join('')
const resultsOf = (output: string) =>
  output
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line) as Result)
const namesOf = (schema: string) => schema.match(/"namespace":"\w+|New/g)?.join()
const valueOf = ({ writer, value }: AvroCase) => sdkValue(typeOf(writer), value)

/**
 * Copies Java's resolved value, but takes Sluice's in two places: Java rounds an integer that it promotes to a float,
 * and does not pad a year with a sign to six digits.
 */
function aligned(theirs: unknown, ours: unknown): unknown {
  if (typeof ours === 'number')
    return Number.isInteger(ours) && Math.fround(ours) === theirs ? ours : theirs
  if (typeof ours === 'string')
    return ours.replace(/^([+-])0{1,2}(?=\d{4,5}-)/, '$1') === theirs ? ours : theirs
  if (typeof theirs !== 'object' || theirs === null || typeof ours !== 'object' || ours === null)
    return theirs
  if (theirs instanceof Date || Buffer.isBuffer(theirs)) return theirs
  const entries = Object.entries(theirs).map(
    ([key, item]) => [key, aligned(item, Reflect.get(ours, key))] as const,
  )
  return Array.isArray(theirs) ? entries.map(([, item]) => item) : Object.fromEntries(entries)
}

/** Collects the differences, so that a failure shows the smallest cases. */
class Differences {
  readonly #found: string[] = []
  resolvedCount = 0

  check(what: string, one: object, ours: unknown, theirs: unknown): void {
    if (isDeepStrictEqual(ours, theirs)) return
    this.#found.push(
      `${what}: ${JSON.stringify(one)} ${inspect({ ours, theirs }, { depth: 9, breakLength: Infinity, compact: true })}`,
    )
  }

  /** Returns undefined if Sluice rejects the record. That is a difference unless it prevents a loss, or the schemas are incompatible. */
  resolve(one: AvroCase & Result, read: () => unknown): { readonly value: unknown } | undefined {
    try {
      const value = read()
      this.resolvedCount += 1
      return { value }
    } catch (cause) {
      if (!(cause instanceof SchemaError)) throw cause
      const isRenamed =
        ourVerdict(one) === 'n' &&
        /(T\d+|New) in the writer schema|remove an alias/.test(cause.message)
      if (!isRenamed && !lossPattern.test(cause.message))
        this.check('rejected', one, cause.message, one.resolved)
      return undefined
    }
  }

  expectNone(): void {
    const smallest = this.#found.toSorted((one, other) => one.length - other.length).slice(0, 12)
    expect(smallest.join('\n'), `${this.#found.length} differ with SEED=${seed}`).toBe('')
  }
}

test.skipIf(isOff || !isInstalled('mvn', '--version'))(
  'Avro’s Java library and Sluice agree on 5,000 records (only in `npm run interop`; needs Maven and a JDK)',
  async () => {
    const cases = avroCases(seed, 5000).map((one) => ({
      ...one,
      bytes: sdkCodec(one.writer).write(valueOf(one)),
    }))
    const input = cases.map(({ bytes, ...one }) => ({
      ...one,
      hex: bytes.subarray(5).toString('hex'),
    }))
    const results = resultsOf(await runWithAvro('AvroRecords.java', linesOf(input)))
    const differences = new Differences()
    for (const [index, { bytes, ...given }] of cases.entries()) {
      const one = { ...given, ...results[index] }
      const { writer, reader, value } = one
      const theirs = Buffer.from(`0000000001${one.hex ?? ''}`, 'hex')
      const json = jsonCodec(writer)
      // Java cannot read with a schema in which a record must contain itself, even in an unused branch.
      if (one.readFailure !== 'java.lang.StackOverflowError')
        differences.check('Java reads', one, value, one.read)
      differences.check('the SDK reads', one, sdkCodec(writer).read(theirs), valueOf(one))
      differences.check('JSON reads', one, json.write(json.read(theirs).json), bytes)
      differences.check('JSON writes', one, json.write(jsonText(typeOf(writer), value)), bytes)
      // Java ignores the aliases of fields in a record whose namespace has changed.
      const losesAlias = reader.includes('"aliases"') && namesOf(reader) !== namesOf(writer)
      if (one.resolved === undefined || losesAlias) continue
      const ours = differences.resolve(one, () => sdkCodec(reader).read(theirs, writer))
      if (ours)
        differences.check(
          'resolved',
          one,
          ours.value,
          aligned(sdkValue(typeOf(reader), one.resolved), ours.value),
        )
    }
    differences.expectNone()
    // Most generated pairs are incompatible, so about a third of the records can be resolved.
    expect(differences.resolvedCount).toBeGreaterThan(1200)
  },
)

const logicalTypesOf = (schema: string) => schema.match(/"logicalType":"[^"]+/g)?.join()
const withMicroseconds = (text: string) => text.replace(/(?<=:\d\d\.\d{3})(?=Z?$)/, '000')

/** Whether a field has a sibling's name as an alias. Python then fills only the sibling, and Sluice fills both. */
function hasAliasOfSibling(schema: string): boolean {
  let isFound = false
  JSON.parse(schema, (key, value: unknown) => {
    if (key !== 'fields' || !Array.isArray(value)) return value
    const fields = value as readonly { name: string; aliases?: readonly string[] }[]
    isFound ||= fields.some((field) =>
      fields.some((other) => other !== field && field.aliases?.includes(other.name) === true),
    )
    return fields
  })
  return isFound
}

/** A neutral value as `python_avro.py` prints it. */
function pythonPrinted(schema: string, value: unknown): unknown {
  return converted(typeOf(schema), value, {
    scalar: ({ type }, text) =>
      type === 'float' || type === 'double' ? `real ${text}` : withMicroseconds(text),
    union: (_, __, inner) => inner,
  })
}

function pythonInput({ writer, value }: AvroCase): unknown {
  return converted(typeOf(writer), value, {
    scalar: ({ type, logical }, text) => ({ $: [logical?.kind ?? type, text] }),
    union: (_, branch, inner) => ({ $branch: [branchName(branch), inner] }),
  })
}

/** Reduces an SDK value, or one that Python printed, to what both have: no branch names, and scalars as text. */
function comparable(value: unknown): unknown {
  if (value instanceof Date) return comparable(value.toISOString())
  if (Buffer.isBuffer(value)) return value.toString('hex')
  if (typeof value === 'number' || typeof value === 'bigint') return String(value)
  if (typeof value === 'string')
    return value.startsWith('real ') ? String(realOf(value.slice(5))) : withMicroseconds(value)
  if (typeof value !== 'object' || value === null) return value
  if (Array.isArray(value)) return value.map(comparable)
  const entries = Object.entries(value).map(([key, item]) => [key, comparable(item)] as const)
  const [only] = entries
  const isBranch =
    entries.length === 1 &&
    /^(int|long|float|double|bytes|string|boolean|array|map)$|T\d|New/.test(only?.[0] ?? '')
  return isBranch ? only?.[1] : Object.fromEntries(entries)
}

test.skipIf(isOff)(
  'Confluent’s Python serializer and Sluice agree on 500 records (only in `npm run interop`)',
  async () => {
    await using cluster = await startTemporaryCluster({ nodeCount: 1 })
    await using client = new Client({ bootstrap: cluster.bootstrap })
    // Python has no nanoseconds, and cannot read an empty body. It passes top-level bytes through without a schema.
    const generated = avroCases(seed, 500, /nanos|big-decimal|fixed-uuid/).filter(
      (one) =>
        valueOf(one) !== null &&
        sdkCodec(one.writer, { rawBytes: true }).write(valueOf(one)).length > 5 &&
        !one.writer.startsWith('{"type":"bytes"'),
    )
    const cases = []
    for (const [index, one] of generated.entries()) {
      const { id } = await client.admin.schemas.register(`t${index}-value`, { text: one.writer })
      cases.push({
        ...one,
        topic: `t${index}`,
        bytes: sdkCodec(one.writer, { rawBytes: true }).write(valueOf(one), id),
      })
    }
    const input = cases.map(({ bytes, ...one }) => ({
      ...one,
      value: pythonInput(one),
      hex: bytes.toString('hex'),
    }))
    const url = `http://${cluster.status.nodes[0]?.http}`
    const results = resultsOf(await runWithConfluentKafka('python_avro.py', url, linesOf(input)))
    const differences = new Differences()
    for (const [index, { bytes, ...given }] of cases.entries()) {
      const one = { ...given, ...results[index] }
      const { writer, reader, value } = one
      differences.check('Python reads', one, pythonPrinted(writer, value), one.read)
      differences.check('Python writes', one, bytes.toString('hex'), one.hex)
      // Python applies the writer's logical types instead of the reader's.
      const isComparable = writer !== '"bytes"' && logicalTypesOf(writer) === logicalTypesOf(reader)
      if (one.resolved === undefined || !isComparable || hasAliasOfSibling(reader)) continue
      const ours = differences.resolve(one, () =>
        sdkCodec(reader, { rawBytes: true }).read(bytes, writer),
      )
      if (ours) differences.check('resolved', one, comparable(ours.value), comparable(one.resolved))
    }
    differences.expectNone()
    expect(differences.resolvedCount).toBeGreaterThan(90)
  },
)
