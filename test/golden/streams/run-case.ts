/** Runs a golden case through the test driver and compares the results with the expected ones. */
import { textOf as decodeText, utf8 } from '../../../src/base/bytes.ts'
import { type RecordHeader } from '../../../src/features/streams/core/topology/record.ts'
import { TopologyTestDriver } from '../../../src/features/streams/client/test-driver.ts'
import { type StreamsBuilder } from '../../../src/features/streams/core/topology/builder/streams-builder.ts'
import { buildCase, topicOf, type CaseOperator } from './build-case.ts'
import { unboxed } from './mutating-builder.ts'
import { type Item } from './functions.ts'

export interface StreamsCase {
  readonly name: string
  readonly about: string
  readonly quirk?: string
  readonly config?: Readonly<Record<string, unknown>>
  readonly topology: readonly CaseOperator[]
  readonly steps: readonly Step[]
  readonly stores?: Readonly<Record<string, readonly unknown[]>>
}

interface Step {
  readonly pipe?: string
  readonly key?: Item | null
  readonly value?: Item | null
  readonly timestamp?: number
  readonly headers?: readonly (readonly [string, string])[]
  readonly advanceWallClockMs?: number
  readonly out: readonly unknown[]
}

export interface CaseResult {
  /** The records that each step emitted. */
  readonly outputs: readonly (readonly unknown[])[]
  readonly stores: Readonly<Record<string, readonly unknown[]>>
}

/** Runs the steps and returns the results in the case's JSON format, with null for `undefined`. */
export function runCase(testCase: StreamsCase, builder?: StreamsBuilder): CaseResult {
  let out: unknown[] = []
  const drain = (): void => {
    for (const { topic, key, value, timestampMs, headers } of driver.readAll()) {
      const list = headers.map(({ name, value: text }) => [name, text && decodeText(text)])
      const item = { key: unboxed(key) ?? null, value: unboxed(value) ?? null }
      const record = { topic, ...item, timestamp: timestampMs }
      out.push(list.length === 0 ? record : { ...record, headers: list })
    }
  }
  const topology = buildCase(
    testCase.topology,
    (id, value, key) => {
      drain()
      out.push({ peek: id, key: key ?? null, value: value ?? null })
    },
    builder,
  )
  const cacheBytes = Number(testCase.config?.['statestore.cache.max.bytes'] ?? 0)
  const driver: TopologyTestDriver = new TopologyTestDriver(topology, {
    isCaching: cacheBytes > 0,
    time: 'stream-time',
  })
  const outputs = testCase.steps.map((step) => {
    out = []
    if (step.pipe === undefined) driver.advanceWallClock(step.advanceWallClockMs ?? 0)
    else {
      const headers: readonly RecordHeader[] = (step.headers ?? []).map(([name, text]) => ({
        name,
        value: utf8(text),
      }))
      driver.pipe(topicOf(step.pipe), {
        key: step.key ?? undefined,
        value: step.value ?? undefined,
        timestampMs: step.timestamp ?? 0,
        headers,
      })
    }
    drain()
    return out
  })
  const stores = Object.keys(testCase.stores ?? {}).map((name) => {
    const rows = driver
      .store(name)
      .all()
      .map(({ key, value, timestampMs }) => {
        const row = { key: unboxed(key), value: unboxed(value) }
        return timestampMs === undefined ? row : { ...row, timestamp: timestampMs }
      })
    return [name, rows] as const
  })
  return { outputs, stores: Object.fromEntries(stores) }
}

/** Describes the first difference in a few lines. Returns undefined if there is none. */
export function differenceOf(testCase: StreamsCase, result: CaseResult): string | undefined {
  for (const [index, step] of testCase.steps.entries()) {
    const expected = step.out.map(textOf)
    const actual = (result.outputs[index] ?? []).map(textOf)
    if (expected.join() === actual.join()) continue
    const what = { ...step, out: undefined }
    return `step ${index + 1} ${textOf(what)}\n  expected ${expected.join('\n           ')}\n  actual   ${actual.join('\n           ')}`
  }
  for (const [name, rows] of Object.entries(testCase.stores ?? {})) {
    const expected = rows.map(textOf).sort()
    const actual = (result.stores[name] ?? []).map(textOf).sort()
    if (expected.join() !== actual.join()) {
      return `store ${name}\n  expected ${expected.join('\n           ')}\n  actual   ${actual.join('\n           ')}`
    }
  }
  return undefined
}

/** Serializes to JSON with sorted keys, because field order is irrelevant. */
function textOf(value: unknown): string {
  return JSON.stringify(value, (_, part: unknown) =>
    typeof part === 'object' && part !== null && !Array.isArray(part)
      ? Object.fromEntries(Object.entries(part).sort(([one], [other]) => (one < other ? -1 : 1)))
      : part,
  )
}
