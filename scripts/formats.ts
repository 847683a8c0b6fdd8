/**
 * `npm run formats`: has an earlier commit write test data in its stored formats. See `test/formats/README.md`.
 *
 *   npm run formats -- --from COMMIT --level N
 *   npm run formats -- --from COMMIT --codes
 */
import { existsSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { archiveOf } from '../test/formats/archive.ts'
import { writeCodes } from '../test/formats/codes-file.ts'
import { writeArchive } from '../test/formats/write-archive.ts'
import { buildOf, releases, thisBuild } from '../test/rolling/releases.ts'

const { values } = parseArgs({
  options: { from: { type: 'string' }, level: { type: 'string' }, codes: { type: 'boolean' } },
})
const { from = '', codes = false } = values
const level = Number(values.level)
const release = releases.find(({ name }) => name === from) ?? { ...thisBuild, name: from }

if (!/^[\da-f]{7,40}$/.test(from)) exitWith(`--from takes a commit ID, not '${from}'`)
if (codes) await writeCodes(await buildOf(release))
else if (!Number.isInteger(level) || level < 1 || level > release.level)
  exitWith(`pass --codes, or --level with an integer from 1 to ${release.level}`)
else if (existsSync(archiveOf(level)))
  exitWith(`${archiveOf(level)} exists: delete it first if you mean to replace it`)
else await writeArchive(await buildOf(release), level)
process.exit(0)

function exitWith(message: string): never {
  console.error(`formats: ${message}`)
  process.exit(2)
}
