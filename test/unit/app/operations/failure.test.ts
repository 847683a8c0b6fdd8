/** Tests how an error's message becomes a sentence. */
import { expect, test } from 'vitest'
import { describeFailure } from '../../../../src/app/operations/failure.ts'

const sentenceOf = (message: string): string => describeFailure(new Error(message)).message

test.each([
  'orders has partitions 0 to 2, not 7',
  'orders, payments already exist in this cluster',
  'orders: the record is too large',
  'queue has partitions 0 to 2, not 7',
  'a is an internal topic',
  'retention.ms must be an integer',
])('a name keeps its case: %s', (message) => {
  expect(sentenceOf(message)).toBe(`${message}.`)
})

test.each([
  ['there is no topic orders', 'There is no topic orders.'],
  ['topic orders does not exist', 'Topic orders does not exist.'],
  ['reading orders-0 failed', 'Reading orders-0 failed.'],
  ['the client is closed', 'The client is closed.'],
  ['a record must be an object', 'A record must be an object.'],
  ['broker 1 is not responding', 'Broker 1 is not responding.'],
])('an ordinary first word is capitalized: %s', (message, sentence) => {
  expect(sentenceOf(message)).toBe(sentence)
})
