/** Our check of Avro against the verdicts of Avro's own class, which `test/interop/avro-judge.test.ts` has written down. */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { avroPairs, ourVerdict } from './avro-pairs.ts'

test('each pair of the seed gets the verdict that SchemaCompatibility gave', () => {
  const text = readFileSync(new URL('avro-verdicts.txt', import.meta.url), 'utf8')
  const verdicts = text.replaceAll(/^#.*|\n/gm, '')
  const pairs = avroPairs('golden', verdicts.length)
  expect(new Set(verdicts)).toEqual(new Set('yn-'))
  expect(pairs.filter((pair, index) => ourVerdict(pair) !== verdicts[index]).slice(0, 3)).toEqual(
    [],
  )
})
