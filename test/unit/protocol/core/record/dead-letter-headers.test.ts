/** Tests both formats of dead-letter headers. */
import { expect, test } from 'vitest'
import { utf8 } from '../../../../../src/base/bytes.ts'
import {
  brokerDeadLetterHeaders,
  readDeadLetter,
  sdkDeadLetterHeaders,
} from '../../../../../src/protocol/core/record/dead-letter-headers.ts'

const info = { reason: 'declined', topic: 'jobs', partition: 2, group: 'g' }
const own = { name: 'a', value: utf8('b') }
const writers = [
  (topic: string) => sdkDeadLetterHeaders({ ...info, topic, offset: 7 }, { attempts: 3 }),
  (topic: string) => brokerDeadLetterHeaders({ ...info, topic, offset: 7 }, 3),
]

test('the last set of dead-letter headers applies, in either format, and earlier sets are kept', () => {
  for (const last of writers) {
    for (const earlier of [[], ...writers.map((write) => write('first'))]) {
      const headers = [own, ...earlier]
      const record = { key: undefined, value: undefined, headers: [...headers, ...last('jobs')] }
      expect(readDeadLetter(record)).toEqual({
        ...info,
        offset: 7,
        ...(last === writers[0] && { attempts: 3 }),
        hasContent: true,
        headers,
      })
    }
  }
})

test('a record without such headers is not a dead-letter record', () => {
  expect(readDeadLetter({ key: undefined, value: utf8('x'), headers: [own] })).toBeUndefined()
})
