/**
 * Compares Sluice's Avro compatibility check with Apache Avro's `SchemaCompatibility` on generated schema pairs. With
 * `WRITE_VERDICTS=1`, it also writes the golden file that CI checks against.
 */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { avroPairs, ourVerdict } from '../golden/schema/avro-pairs.ts'
import { cachedDownload } from './download-cache.ts'
import { isInstalled, outputOf } from './external-programs.ts'

const version = '1.12.2'
const goldenCount = 2000
const pom = `<project><modelVersion>4.0.0</modelVersion><groupId>sluice</groupId><artifactId>judge</artifactId><version>1</version>
<dependencies><dependency><groupId>org.apache.avro</groupId><artifactId>avro</artifactId><version>${version}</version></dependency></dependencies></project>`

test.skipIf(process.env['INTEROP'] !== 'all' || !isInstalled('mvn', '--version'))(
  'Avro’s SchemaCompatibility agrees with Sluice on 40,000 schema pairs (only in `npm run interop`; needs Maven and a JDK)',
  async () => {
    const dir = await cachedDownload(`avro-${version}`, async (to) => {
      await writeFile(join(to, 'pom.xml'), pom)
      const args = ['-q', '-B', 'dependency:copy-dependencies', `-DoutputDirectory=${to}`]
      await outputOf('mvn', args, { cwd: to, limitMs: 280_000 })
    })
    const seed = process.env['SEED'] ?? String(Date.now())
    const pairs = [...avroPairs('golden', goldenCount), ...avroPairs(seed, 40_000 - goldenCount)]
    const input = pairs.map(({ reader, writer }) => `${reader}\n${writer}\n`).join('')
    const program = new URL('AvroCompatibility.java', import.meta.url).pathname
    const args = ['-XX:TieredStopAtLevel=1', '-cp', join(dir, '*'), program]
    const verdicts = await outputOf('java', args, { input, limitMs: 120_000 })
    if (process.env['WRITE_VERDICTS'] === '1') {
      const head = `# Avro ${version} on avroPairs('golden'): y compatible, n not, - no schema. WRITE_VERDICTS=1 npm run interop\n`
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
