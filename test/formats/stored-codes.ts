/** Defines the tests of `codecs.ts`. They run with the unit tests of each source directory. */
import { expect, test } from 'vitest'
import { codecs } from './codecs.ts'
import { readCodes } from './codes-file.ts'

const bytesOf = (text = ''): Uint8Array => Uint8Array.from(Buffer.from(text, 'base64'))

export function testStoredCodes(directory: string): void {
  for (const [name, { file, samples, decode }] of Object.entries(codecs)) {
    if (!file.startsWith(`${directory}/`)) continue
    test(`the ${name} that a release stored keep their meaning`, () => {
      const lines = readCodes()[name]?.map((line) => line.split(' '))
      expect(lines?.map(([, value, key]) => decode(bytesOf(value), bytesOf(key)))).toMatchObject(
        samples,
      )
    })
  }
}
