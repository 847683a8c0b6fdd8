// Removes the `prepare` script from package.json while npm packs it, and restores it afterwards. npm reports `prepare` as an
// install script of a tarball, although only a checkout needs it.
import { readFileSync, writeFileSync } from 'node:fs'

export function removePrepareScript(path) {
  editScripts(path, (scripts) => scripts.filter(([name]) => name !== 'prepare'))
}

/** `prepare` runs the same command as `postpack`, and is listed directly before it. */
export function restorePrepareScript(path) {
  editScripts(path, (scripts) =>
    scripts.flatMap((script) =>
      script[0] === 'postpack' ? [['prepare', script[1]], script] : [script],
    ),
  )
}

function editScripts(path, edit) {
  const manifest = JSON.parse(readFileSync(path, 'utf8'))
  const scripts = Object.fromEntries(edit(Object.entries(manifest.scripts)))
  writeFileSync(path, `${JSON.stringify({ ...manifest, scripts }, null, 2)}\n`)
}
