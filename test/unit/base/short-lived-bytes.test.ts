/** Values that share a buffer have the bytes that Node.js encodes. */
import { expect, test } from 'vitest'
import { shortLivedBytesOf } from '../../../src/base/short-lived-bytes.ts'
import { serde } from '../../../src/client/serde.ts'

test('the first text of a process may be empty', () => {
  expect(shortLivedBytesOf(serde.string, '')).toEqual(new Uint8Array(0))
})

test('texts of any length and script keep their bytes while later ones are written', () => {
  const texts = Array.from(
    { length: 300 },
    (_, at) =>
      (at % 7 === 0 ? '語😀' : `${at % 10}`).repeat(at < 50 ? at : at * 61) +
      (['', 'é', '😀'][at % 3] ?? ''),
  )
  const written = texts.flatMap((text) => [
    shortLivedBytesOf(serde.string, text),
    shortLivedBytesOf(serde.json(), text),
  ])
  expect(written.map((bytes) => Buffer.from(bytes ?? []).toString())).toEqual(
    texts.flatMap((text) => [text, `"${text}"`]),
  )
  expect(() => shortLivedBytesOf(serde.string, '\uD83D'.padStart(60))).toThrow('lone surrogate')
})
