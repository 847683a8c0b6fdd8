/** Runs the examples of the manual that are themselves Vitest tests. */
import { vitestPages } from '../../../doc-pages.ts'
import { asFiles, snippetsOf } from '../../../snippets.ts'

await asFiles(vitestPages.flatMap(snippetsOf), async (paths) => {
  for (const path of paths) await import(path)
})
