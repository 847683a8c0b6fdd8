/** Derives the site's sidebars from the manual's index pages, so that the list of pages is kept in one place. */
import { globSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

interface Link {
  readonly text: string
  readonly link: string
}

interface Group {
  readonly text: string
  readonly collapsed?: boolean
  readonly items: readonly Link[]
}

/** Returns each sidebar by the URL prefix of its pages. A generated reference with many pages has its own. */
export function sidebars(root: string): Readonly<Record<string, readonly Group[]>> {
  const entryPoints = groupsOf(root, 'reference/sdk.md').flatMap(({ items }) => items)
  const references: Group = {
    text: 'Reference',
    items: [
      { text: 'All pages', link: '/contents' },
      { text: 'CLI', link: '/reference/cli' },
      ...entryPoints,
    ],
  }
  const indexes = ['/reference/cli', ...entryPoints.map(({ link }) => link)]
  return {
    ...Object.fromEntries(
      indexes.map((link) => [link, [references, ...groupsOf(root, `${link.slice(1)}.md`)]]),
    ),
    '/': groupsOf(root, 'README.md').map((group, index) => ({ ...group, collapsed: index > 0 })),
  }
}

/** Returns a problem for each page that no sidebar lists. */
export function unlistedPages(root: string): readonly string[] {
  const groups = Object.values(sidebars(root)).flat()
  const listed = new Set(groups.flatMap(({ items }) => items.map(({ link }) => `docs${link}.md`)))
  return globSync('docs/**/*.md', { cwd: root })
    .filter((page) => page !== 'docs/README.md' && !listed.has(page))
    .map((page) => `${page} is not in the index. Add a row to docs/README.md`)
}

/** Returns a group for each section of a page whose table has links in its first column. */
function groupsOf(root: string, page: string): readonly Group[] {
  const sections = readFileSync(join(root, 'docs', page), 'utf8').split(/^##? /m)
  return sections.flatMap((section) => {
    const rows = section.matchAll(/^\| (?:<a .*?<\/a>)?\[`?(.+?)`?\]\(([^)#]+)\.md\)/gm)
    const items = Array.from(rows, ([, text = '', target = '']) => ({
      text,
      link: `/${join(dirname(page), target)}`,
    }))
    return items.length === 0 ? [] : { text: section.slice(0, section.indexOf('\n')), items }
  })
}
