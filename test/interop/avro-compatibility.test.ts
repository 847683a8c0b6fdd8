/**
 * Compares Sluice's Avro compatibility check with Apache Avro's `SchemaCompatibility` on generated schema pairs. With
 * `WRITE_VERDICTS=1`, it also writes the golden file that CI checks against.
 */
import { writeFile } from 'node:fs/promises'
import { expect, test } from 'vitest'
import { avroPairs, ourVerdict } from '../golden/schema/avro-pairs.ts'
import { avroVersion, runWithAvro } from './avro-library.ts'
import { isInstalled } from './external-programs.ts'

const goldenCount = 2000

test.skipIf(process.env['INTEROP'] !== 'all' || !isInstalled('mvn', '--version'))(
  'Avro’s SchemaCompatibility agrees with Sluice on 40,000 schema pairs (only in `npm run interop`; needs Maven and a JDK)',
  async () => {
    const seed = process.env['SEED'] ?? String(Date.now())
    const pairs = [...avroPairs('golden', goldenCount), ...avroPairs(seed, 40_000 - goldenCount)]
    const input = pairs.map(({ reader, writer }) => `${reader}\n${writer}\n`).join('')
    const verdicts = await runWithAvro('AvroCompatibility.java', input)
    if (process.env['WRITE_VERDICTS'] === '1') {
      const head = `# Avro ${avroVersion} on avroPairs('golden'): y compatible, n not, - no schema. WRITE_VERDICTS=1 npm run interop\n`
      const lines = verdicts.slice(0, goldenCount).replaceAll(/.{100}/g, '$&\n')
      await writeFile(new URL('../golden/schema/avro-verdicts.txt', import.meta.url), head + lines)
    }
    const differing = pairs
      .map((pair, index) => ({ ...pair, ours: ourVerdict(pair), theirs: verdicts[index] }))
      .filter(({ ours, theirs }) => ours !== theirs)
      .sort(
        (one, other) =>
          one.reader.length + one.writer.length - other.reader.length - other.writer.length,
      )
    expect(differing.slice(0, 12), `${differing.length} differ with SEED=${seed}`).toEqual([])
  },
)
