/** Finds the files that list mutants, so that an edit of one repeats only the campaigns of its scenarios. */
import { readFileSync } from 'node:fs'
import { type Mutant } from '../test/sim/mutants/mutant.ts'

const directory = 'test/sim/mutants'
const source = readFileSync(new URL(`../${directory}/all.ts`, import.meta.url), 'utf8')

const lists = await Promise.all(
  Array.from(source.matchAll(/import \{ (\w+Mutants) \} from '\.\/(.+)'/g), async (match) => {
    const [, name = '', file = ''] = match
    const exports = (await import(`../${directory}/${file}`)) as Readonly<Record<string, unknown>>
    return { file, list: exports[name] }
  }),
)

/** The paths of the lists that have no edit of the group. The mutants of guarantees borrow edits from any list. */
export function listsWithout(group: readonly Mutant[]): readonly string[] {
  const isInGroup = ({ file, find }: Mutant): boolean =>
    group.some((other) => other.file === file && other.find === find)
  return lists
    .filter(({ list }) => Array.isArray(list) && !list.some(isInGroup))
    .map(({ file }) => `${directory}/${file}`)
}
