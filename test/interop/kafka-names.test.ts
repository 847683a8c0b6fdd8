/** Checks the golden lists of Kafka's APIs and settings against Kafka's jars. Part of `npm run interop`. */
import { once } from 'node:events'
import { expect, test } from 'vitest'
import { kafkaList } from '../golden/config/kafka-lists.ts'
import { isInstalled } from './external-programs.ts'
import { startJava } from './java-process.ts'

const isEnabled = process.env['INTEROP'] === 'all' && isInstalled('mvn', '--version')

test.skipIf(!isEnabled)(
  'the golden files list exactly the APIs and settings in Kafka’s jars (only in `npm run interop`; skipped without Maven)',
  async () => {
    using java = await startJava([new URL('KafkaNames.java', import.meta.url).pathname])
    await once(java.child, 'close')
    const golden = [
      ...kafkaList('apis').map((words) => `apis ${words.join(' ')}`),
      ...(['broker', 'topic', 'group'] as const).flatMap((kind) =>
        kafkaList(kind).map(([name]) => `${kind} ${name}`),
      ),
    ]
    expect(golden).toEqual(java.stdout().trim().split('\n'))
  },
  1_000_000,
)
