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
      .filter(
        ({ reader, writer, ours, theirs }) =>
          ours !== ([reader, writer].some(redefinesName) ? '-' : theirs),
      )
      .sort(
        (one, other) =>
          one.reader.length + one.writer.length - other.reader.length - other.writer.length,
      )
    expect(differing.slice(0, 12), `${differing.length} differ with SEED=${seed}`).toEqual([])
  },
)

/** The specification forbids a second definition of a name. Java's Avro accepts one that equals the first. */
function redefinesName(schema: string): boolean {
  const names = definedNames(JSON.parse(schema), '')
  return new Set(names).size < names.length
}

function definedNames(node: unknown, enclosing: string): string[] {
  if (typeof node !== 'object' || node === null) return []
  const { type = '', name = '', namespace = enclosing } = node as Record<string, string>
  const within = (space: string) => Object.values(node).flatMap((one) => definedNames(one, space))
  if (!['record', 'enum', 'fixed'].includes(type)) return within(enclosing)
  const fullName = name.includes('.') ? name : `${namespace}.${name}`
  return [fullName, ...within(fullName.slice(0, fullName.lastIndexOf('.')))]
}
