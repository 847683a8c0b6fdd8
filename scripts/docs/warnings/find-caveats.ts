/** Finds the sentences of the manual that admit a loss, a repetition or a wrong result, and compares them with the list. */
import { type WarningKind } from './kinds.ts'

export interface Caveat {
  /** `none` is for sentences that only read like a caveat. */
  readonly kind: WarningKind | 'none'
  /** What can happen, and why it has this kind. Markdown, with links relative to `docs/reference`. */
  readonly meaning: string
  /** Matches the sentences that state it, on any page, without their Markdown. A few distinctive words each. */
  readonly mentions: RegExp
}

const data =
  '(?:records?|jobs?|changes|results?|rows?|occurrences|events?|partitions|offsets|state|others)'

const caveatPatterns = [
  /\b(?:can|may|might|could)(?: \w+){0,3} (?:lose|lost|skip|skipped|drop|dropped|discard|discarded|duplicate|duplicated|miss|lack|repeat|wrong|unnoticed|overlap|vary|twice|out of order)\b/,
  new RegExp(
    String.raw`\b${data}\b.*\b(?<!disks? |response )(?:is|are) (?:lost|dropped|discarded|skipped)\b`,
  ),
  new RegExp(
    String.raw`\b(?<!no |never )(?:loses?|drops|discards|skips) (?:everything|(?:the |its |their |an? )?(?:${data}|oldest))\b`,
  ),
  /\bsilently\b|with a warning|only (?:causes a )?warn|and warns|not detected|cannot take back|applied when it arrives/,
]

/** A promise, such as "no record is lost" or "nothing can be skipped". */
const denial = /\b(?:no(?! longer)|nothing|never)\b(?: [\w-]+){0,4} (?:is|are|can|may)\b/

/** Returns the caveats of a Markdown page as plain sentences. Each cell of a table counts as a sentence. */
function caveatSentences(markdown: string): readonly string[] {
  return markdown
    .replaceAll(/```[^]*?```|^#.*/gm, '')
    .replaceAll(/\]\([^)]*\)|[[*`]/g, '')
    .split(/\n\n|\n(?=\s*(?:-|\d+\.) )|\||(?<=\.)\s/)
    .map((sentence) => sentence.replaceAll(/\s+/g, ' ').trim())
    .filter((sentence) => {
      const text = sentence.toLowerCase()
      return caveatPatterns.some((pattern) => pattern.test(text)) && !denial.test(text)
    })
}

/** Returns a problem for each caveat of the pages that is not listed, and for each entry that no page states. */
export function caveatProblems(
  caveats: readonly Caveat[],
  pages: ReadonlyMap<string, string>,
): readonly string[] {
  const found = [...pages].flatMap(([path, text]) =>
    caveatSentences(text).map((sentence) => ({ path, sentence })),
  )
  const list = 'scripts/docs/warnings/caveats.ts'
  const unlisted = found
    .filter(({ sentence }) => !caveats.some(({ mentions }) => mentions.test(sentence)))
    .map(
      ({ path, sentence }) =>
        `${path} has a caveat. Fix its cause, or add it to ${list}: ${sentence}`,
    )
  const stale = caveats
    .filter(({ mentions }) => !found.some(({ sentence }) => mentions.test(sentence)))
    .map(({ meaning }) => `No page has this caveat. Update or remove it in ${list}: ${meaning}`)
  return [...unlisted, ...stale]
}
