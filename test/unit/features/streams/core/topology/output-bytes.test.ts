/** Output values that share a buffer have the bytes that Node.js encodes. */
import { expect, test } from 'vitest'
import { outputBytesOf } from '../../../../../../src/features/streams/core/topology/operators/source-sink.ts'
import { serde } from '../../../../../../src/client/serde.ts'

test('texts of any length and script keep their bytes while later ones are written', () => {
  const texts = Array.from(
    { length: 300 },
    (_, at) => `${at % 10}`.repeat(at * 17) + (['', 'é', '😀'][at % 3] ?? ''),
  )
  const written = texts.flatMap((text) => [
    outputBytesOf(serde.string, text),
    outputBytesOf(serde.json(), text),
  ])
  expect(written.map((bytes) => Buffer.from(bytes ?? []).toString())).toEqual(
    texts.flatMap((text) => [text, `"${text}"`]),
  )
  expect(() => outputBytesOf(serde.string, '\uD83D'.padStart(60))).toThrow('lone surrogate')
})
