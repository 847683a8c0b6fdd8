/** The reader reuses the strings that it has read before. Node's decoders give the expected results. */
import { expect, test } from 'vitest'
import { MalformedBytesError } from '../../../../../src/base/bytes.ts'
import { seededRandom } from '../../../../../src/base/random.ts'
import { WireReader } from '../../../../../src/protocol/kafka/core/reader.ts'

test('strings and IDs that differ in a few bytes are told apart', () => {
  const random = seededRandom(1)
  const id = Buffer.alloc(16)
  for (let round = 0; round < 20_000; round++) {
    const characters = Array.from({ length: random.below(7) }, () => 'aB!é'[random.below(4)])
    const text = Buffer.from(characters.join(''))
    id[random.below(16)] = random.below(2)
    const reader = new WireReader(Buffer.concat([text, id]))
    expect(reader.text(text.length) + reader.uuid()).toBe(
      text.toString() + id.toString('base64url'),
    )
  }
})

test('the Latin-1 bytes of a string that was read before are still invalid', () => {
  expect(new WireReader(Buffer.from('é')).text(2)).toBe('é')
  expect(() => new WireReader(Buffer.from('é', 'latin1')).text(1)).toThrow(MalformedBytesError)
})
