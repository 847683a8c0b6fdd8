/** The page type and the Markdown building blocks that the reference generators share. */
import { fileURLToPath } from 'node:url'

export const root = fileURLToPath(new URL('../..', import.meta.url))

/** A generated page. */
export interface Page {
  /** Path from the root of the project. */
  readonly path: string
  readonly text: string
  /** Entries that lack a description, an example or a definition. Each fails the check. */
  readonly problems: readonly string[]
}

/** Builds a page of `docs/reference` from blocks, separated by blank lines. */
export function referencePage(
  name: string,
  blocks: readonly string[],
  problems: readonly string[] = [],
): Page {
  const notice = '<!-- Generated from the source by `npm run docs`. Do not edit. -->'
  const text = `${[notice, ...blocks].filter((block) => block !== '').join('\n\n')}\n`
  return { path: `docs/reference/${name}.md`, text, problems }
}

/** Formats a table without column padding, so that a change to one row changes only one line. */
export function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  return [head, head.map(() => '---'), ...rows]
    .map((cells) => `| ${cells.map((cell) => cell.replaceAll('|', '\\|')).join(' | ')} |`)
    .join('\n')
}

export function code(text: string): string {
  return text === '' ? '' : `\`${text}\``
}

/** Escapes plain text for Markdown. */
export function escaped(text: string): string {
  return text.replaceAll(/[\\*_<>[\]$]/g, '\\$&')
}

/** Returns one problem for each entry whose description is empty. */
export function undescribed(entries: readonly (readonly [string, string])[]): readonly string[] {
  return entries.flatMap(([name, text]) => (text.trim() === '' ? `${name} has no description` : []))
}
