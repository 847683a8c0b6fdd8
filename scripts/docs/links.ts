/** Finds broken links in the project's Markdown files. A page that ships in the package may link only to files that ship too. */
import { existsSync, globSync, readFileSync } from 'node:fs'
import { dirname, join, normalize } from 'node:path'

/** Returns one message for each relative link whose file or heading does not exist. External links are not checked. */
export function brokenLinks(root: string): readonly string[] {
  const { files } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as {
    readonly files: readonly string[]
  }
  const isShipped = (path: string): boolean =>
    ['README.md', 'LICENSE', ...files].some((entry) => `${path}/`.startsWith(`${entry}/`))
  const anchors = new Map<string, ReadonlySet<string>>()
  const anchorsAt = (path: string): ReadonlySet<string> => {
    return anchors.getOrInsertComputed(path, () =>
      anchorsOf(readFileSync(join(root, path), 'utf8')),
    )
  }
  const problemOf = (page: string, link: string): string | undefined => {
    const [file = '', anchor] = link.split('#')
    const target = file === '' ? page : normalize(join(dirname(page), decodeURI(file)))
    if (!existsSync(join(root, target))) return 'does not exist'
    if (isShipped(page) && !isShipped(target)) return 'is not in the package'
    const isHeadingMissing =
      anchor !== undefined && target.endsWith('.md') && !anchorsAt(target).has(anchor)
    return isHeadingMissing ? 'has no such heading' : undefined
  }
  const pages = globSync(['*.md', '{cluster,docs,proto,src,test}/**/*.md'], { cwd: root })
  return pages.toSorted().flatMap((page) =>
    linksOf(readFileSync(join(root, page), 'utf8')).flatMap((link) => {
      const problem = problemOf(page, link)
      return problem === undefined ? [] : `${page}: the link target ${link} ${problem}`
    }),
  )
}

function withoutCodeBlocks(markdown: string): string {
  return markdown.replaceAll(/^ *```[^]*?^ *```$/gm, '')
}

/** Replaces the target of each relative link. Code blocks and code spans are left alone. */
export function replaceLinks(markdown: string, replace: (link: string) => string): string {
  return markdown.replaceAll(
    /^ *```[^]*?^ *```+$|`[^`\n]*`|(?<!\\)\]\((?![a-z]+:)([^)\s]+)\)/gm,
    (match, link?: string) => (link === undefined ? match : `](${replace(link)})`),
  )
}

function linksOf(markdown: string): readonly string[] {
  const links: string[] = []
  replaceLinks(markdown, (link) => {
    links.push(link)
    return link
  })
  return links
}

/**
 * Returns the explicit anchors and those that GitHub generates for headings. A repeated heading gets a numeric suffix.
 */
function anchorsOf(markdown: string): ReadonlySet<string> {
  const prose = withoutCodeBlocks(markdown)
  const anchors = new Set(Array.from(prose.matchAll(/<a id="([^"]+)"/g), ([, id = '']) => id))
  const counts = new Map<string, number>()
  for (const [, heading = ''] of prose.matchAll(/^#+ (.*)$/gm)) {
    const slug = heading
      .replaceAll(/\]\([^)]*\)/g, '')
      .toLowerCase()
      .replaceAll(/[^\p{L}\p{N} _-]/gu, '')
      .replaceAll(' ', '-')
    const count = counts.get(slug) ?? 0
    counts.set(slug, count + 1)
    anchors.add(count === 0 ? slug : `${slug}-${count}`)
  }
  return anchors
}
