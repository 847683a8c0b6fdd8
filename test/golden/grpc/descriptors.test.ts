/** Programs that were generated from the .proto files of the last release (`released.txt`) must keep working. */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { brokenElements, descriptorsIn } from './descriptors.ts'

const released = readFileSync(new URL('released.txt', import.meta.url), 'utf8')
  .trim()
  .split('\n')

test('since the last release, the .proto files have only gained elements and reserved fields', () => {
  const current = descriptorsIn(new URL('../../../proto', import.meta.url).pathname)
  expect(released).toContain('ProduceRequest 2 = repeated PartitionProduce partitions')
  expect(brokenElements(released, current)).toEqual([])
})

test.each([
  ['removed', []],
  ['renumbered', ['Job 2 = int32 size']],
  ['renamed', ['Job 1 = int32 bytes']],
  ['widened', ['Job 1 = int64 size']],
  ['made optional', ['Job 1 = optional int32 size']],
])('a field that is %s breaks the interface', (_, current) => {
  expect(brokenElements(['Job 1 = int32 size'], current)).toEqual(['Job 1 = int32 size'])
})
