/** The assembly of a source broker's responses from arbitrary chunks. */
import { expect, test } from 'vitest'
import { MalformedBytesError } from '../../../../src/base/bytes.ts'
import { ResponseAssembler } from '../../../../src/protocol/kafka/response-assembler.ts'

test('responses are assembled intact for any chunk size', () => {
  const bytes = Uint8Array.of(0, 0, 0, 4, 1, 2, 3, 4, 0, 0, 0, 1, 5, 0, 0, 0, 2, 6)
  for (let size = 1; size <= bytes.length; size++) {
    const responses: Uint8Array[] = []
    const assembler = new ResponseAssembler((response) => responses.push(response))
    for (let at = 0; at < bytes.length; at += size) assembler.push(bytes.subarray(at, at + size))
    expect(responses.map((response) => [...response])).toEqual([[1, 2, 3, 4], [5]])
    expect(assembler.freeSpace()).toHaveLength(1)
  }
})

test.each(['HTTP', '\0\0\0\0', '\xff\0\0\0'])('%j is rejected as a response length', (text) => {
  const assembler = new ResponseAssembler(() => undefined)
  expect(() => {
    assembler.push(Buffer.from(text, 'latin1'))
  }).toThrow(MalformedBytesError)
})
