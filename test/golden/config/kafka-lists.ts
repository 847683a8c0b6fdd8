/** Reads Kafka's own lists of APIs and settings from the golden files in this directory. */
import { readFileSync } from 'node:fs'

/** Returns the words of each line. */
export function kafkaList(kind: 'apis' | 'broker' | 'topic' | 'group'): readonly string[][] {
  return readFileSync(new URL(`${kind}-of-kafka-4.4.txt`, import.meta.url), 'utf8')
    .split('\n')
    .filter((line) => line !== '' && !line.startsWith('#'))
    .map((line) => line.split(' '))
}
