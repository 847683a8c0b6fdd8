/** Tests the manual's index, and the site's sidebar that is derived from it. */
import { expect, test } from 'vitest'
import { root } from '../../../scripts/docs/page.ts'
import { manualPages } from '../../../scripts/docs/site/files.ts'
import { indexProblems, sidebars } from '../../../scripts/docs/site/sidebar.ts'

const pages = manualPages(root)
const sections = sidebars(pages)['/']

test('the index has six sections', () => {
  expect(sections.map(({ text }) => text)).toEqual([
    'Start',
    'Concepts',
    'Build',
    'Operate',
    'Migrate',
    'Reference',
  ])
})

test('the index lists every page once', () => {
  expect(indexProblems(pages)).toEqual([])
})

test('a page that the index lacks or repeats is reported, also if the second link names a heading', () => {
  const changed = new Map(pages)
    .set('docs/build/new.md', '# New')
    .set('docs/README.md', `${pages.get('docs/README.md')}- [Again](operate/tls.md#limits)\n`)
  expect(indexProblems(changed)).toEqual([
    expect.stringContaining('docs/build/new.md is not in the index'),
    expect.stringContaining('docs/operate/tls.md is in the index more than once'),
  ])
})

test('a labelled list item of the index is a subgroup of the sidebar', () => {
  const operate = sections.find(({ text }) => text === 'Operate')
  expect(operate?.items.find(({ text }) => text === 'Secure')).toHaveProperty(
    'items',
    expect.arrayContaining([{ text: 'TLS', link: '/operate/tls' }]),
  )
})
