/**
 * Compares the library with Kafka Streams. Each case is a small topology, its input, and the output that Kafka Streams
 * produced. `STREAMS_CASES=DIR` reads the `*.json` files in a directory instead of `cases.jsonl`.
 */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, expect, test } from 'vitest'
import { mutatingBuilder } from './mutating-builder.ts'
import { differenceOf, runCase, type StreamsCase } from './run-case.ts'

/** The Kafka Streams quirks that Sluice does not reproduce. `src/features/streams/core/topology/README.md` explains each one. */
const intendedDifferences = [
  'emit-interval',
  'stream-join',
  'lost-on-close',
  'sliding-twice',
  'zero-group',
]

const directory = process.env['STREAMS_CASES']
const same: string[] = []
const different: string[] = []

for (const { file, text } of casesOf(directory)) {
  const testCase = JSON.parse(text) as StreamsCase
  test(`${file}: ${testCase.about}`, () => {
    const difference = differenceOf(testCase, runCase(testCase))
    if (testCase.quirk !== undefined) (difference === undefined ? same : different).push(file)
    if (difference !== undefined && intendedDifferences.includes(testCase.quirk ?? '')) return
    expect(difference, `${file} differs from Kafka Streams`).toBeUndefined()
  })

  test(`${file}: results are unchanged when user functions mutate their arguments`, () => {
    expect(runCase(testCase, mutatingBuilder())).toEqual(runCase(testCase))
  })
}

afterAll(() => {
  const names = different.length === 0 ? '' : `: ${different.join(', ')}`
  process.stdout.write(
    `Cases with a Kafka Streams quirk: ${same.length} identical, ${different.length} intentionally different${names}\n`,
  )
})

function casesOf(from: string | undefined): { readonly file: string; readonly text: string }[] {
  if (from === undefined) {
    const lines = readFileSync(new URL('cases.jsonl', import.meta.url), 'utf8')
      .trim()
      .split('\n')
    return lines.map((text) => ({ file: `${(JSON.parse(text) as StreamsCase).name}.json`, text }))
  }
  const files = readdirSync(from).filter((file) => file.endsWith('.json'))
  if (files.length === 0) throw new Error(`STREAMS_CASES=${from} holds no *.json`)
  return files.map((file) => ({ file, text: readFileSync(join(from, file), 'utf8') }))
}
