/** Reads the sentences of the manual's guarantees, and the tests that `sentences.yaml` names for them. */
import { readFileSync } from 'node:fs'
import { parse } from 'yaml'

export interface NamedTest {
  /** The path below `test/`, without `.test.ts`. */
  readonly file: string
  /** The title as it is in the source, with its placeholders. */
  readonly title: string
  /** Selects the cases of a parameterized test whose full name contains this string. */
  readonly case?: string
  /** A bug that must fail the test: the name of another mutant, or a path below `src/`, a text and its replacement. */
  readonly mutant?: string | readonly [file: string, find: string, replacement: string]
}

export interface Entry {
  readonly sentence: string
  readonly tests?: readonly NamedTest[]
  /** Why the sentence promises nothing that a test could check. */
  readonly noPromise?: string
}

export const entries = parse(
  readFileSync(new URL('sentences.yaml', import.meta.url), 'utf8'),
) as readonly Entry[]

/** Returns the sentences, list items and table rows after the introduction of a page, without markup. */
export function sentencesOf(page: string): readonly string[] {
  return page
    .slice(page.indexOf('\n## '))
    .replaceAll(/^#.*|^\|.*\n\| -.*/gm, '')
    .replaceAll(/\[([^\]]*)\]\([^)]*\)/g, '$1')
    .split(/\n\n(?![-|] )|\n[-|] | \|$|(?<=\.)\s+(?=[A-Z`*])/m)
    .map((text) => text.replaceAll('`', '').replaceAll(/\s+/g, ' ').trim())
    .filter((text) => text !== '')
}
