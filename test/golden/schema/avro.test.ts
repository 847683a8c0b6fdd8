/**
 * Compares Sluice's Avro compatibility check with the verdicts of Avro's Java implementation, recorded by
 * `test/interop/avro-compatibility.test.ts`.
 */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { avroPairs, ourVerdict } from './avro-pairs.ts'

test('every generated pair gets the same verdict as from Avro’s SchemaCompatibility', () => {
  const text = readFileSync(new URL('avro-verdicts.txt', import.meta.url), 'utf8')
  const verdicts = text.replaceAll(/^#.*|\n/gm, '')
  const pairs = avroPairs('golden', verdicts.length)
  expect(new Set(verdicts)).toEqual(new Set('yn-'))
  expect(pairs.filter((pair, index) => ourVerdict(pair) !== verdicts[index]).slice(0, 3)).toEqual(
    [],
  )
})
