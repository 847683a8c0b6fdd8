/** The splitter against `JSON.parse`. */
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { jsonFields } from '../../../../../src/features/postgres/core/values.ts'

test('the fields of an object parse to its values, with any indentation', async () => {
  await fc.assert(
    fc.property(fc.dictionary(fc.string(), fc.jsonValue()), fc.nat(2), (object, indent) => {
      const text = JSON.stringify(object, null, indent)
      const fields = [...jsonFields(text)].map(([name, json]): unknown => [name, JSON.parse(json)])
      expect(fields).toEqual(Object.entries(JSON.parse(text) as object))
    }),
  )
})
