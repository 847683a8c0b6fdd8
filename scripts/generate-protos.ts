/**
 * Writes the methods and fields of the operations into `proto/sluice/v1`, or writes the updated files into the
 * directory given as an argument. `proto/README.md` says which parts are generated.
 */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { commentedOperations } from './protos/commented-operations.ts'

const directory = new URL('../proto/sluice/v1', import.meta.url).pathname
const operations = await commentedOperations()
// This module imports some shapes, which must already have their comments.
const { updateProtos } = await import('./protos/update-protos.ts')
const texts = new Map(
  readdirSync(directory).map((name) => [
    basename(name, '.proto'),
    readFileSync(join(directory, name), 'utf8'),
  ]),
)
for (const [name, text] of updateProtos(texts, operations))
  writeFileSync(join(process.argv[2] ?? directory, `${name}.proto`), text)
