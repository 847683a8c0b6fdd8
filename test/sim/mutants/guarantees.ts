/** The mutants of `test/guarantees/sentences.yaml`. Each breaks a guarantee, and the test that is named for it must fail. */
import { entries, type NamedTest } from '../../guarantees/sentences.ts'
import { type Mutant } from './mutant.ts'

/** `others` are the mutants that an entry may name. */
export function guaranteeMutants(others: readonly Mutant[]): readonly Mutant[] {
  return entries.flatMap(({ sentence, tests = [] }) =>
    tests.flatMap((test, index): readonly Mutant[] =>
      test.mutant === undefined
        ? []
        : [
            {
              ...editOf(test.mutant, others),
              name: `guarantee: ${sentence} (test ${index + 1})`,
              scenario: 'cluster',
              seedCountMax: 1,
              stagedIn: `test/${test.file}.test.ts`,
              testNamePattern: patternOf(test),
            },
          ],
    ),
  )
}

function editOf(
  mutant: NonNullable<NamedTest['mutant']>,
  others: readonly Mutant[],
): Pick<Mutant, 'file' | 'find' | 'replacement'> {
  if (typeof mutant !== 'string')
    return { file: `src/${mutant[0]}`, find: mutant[1], replacement: mutant[2] }
  const named = others.find(({ name }) => name === mutant)
  if (named === undefined)
    throw new Error(`test/guarantees/sentences.yaml names an unknown mutant: ${mutant}`)
  return { file: named.file, find: named.find, replacement: named.replacement }
}

function patternOf({ title, case: selected = '' }: NamedTest): string {
  const escaped = (text: string): string => text.replaceAll(/[^\w ]/g, '\\$&')
  const parts = title.split(/%[a-z]|\$\w+|\$\{.*?\}/)
  return `^(?=.*${escaped(selected)}).*${parts.map(escaped).join('.*')}`
}
