/**
 * Resolves the secret references in a mirror's credentials on this host. The user who creates a mirror chooses both the
 * reference and the host that receives its value. A node therefore resolves only what its static settings allow, and
 * reveals nothing about any other path or variable.
 */
import { constants } from 'node:fs'
import { open, realpath } from 'node:fs/promises'
import path from 'node:path'
import { decodeText } from '../../../host/system/text-file.ts'
import { ownEntry } from '../../../base/own-entry.ts'
import { readProperties } from '../../../config/properties.ts'
import { type Settings } from '../../../config/settings.ts'
import { parseTopicPattern } from '../../../base/topic-pattern.ts'
import { TransportFault } from '../../../ports/fault.ts'
import { type Secrets } from '../ports.ts'
import { systemCodeOf } from '../../../host/system/files/file-fault.ts'

const pathsKey = 'mirror.secrets.allowed.paths'
const patternKey = 'mirror.secrets.allowlist.pattern'
const fileBytesMax = 1024 * 1024

type Environment = Readonly<Record<string, string | undefined>>

export function systemSecrets(
  allowed: Pick<Settings, typeof pathsKey | typeof patternKey>,
  environment: Environment = process.env,
): Secrets {
  return {
    read: async (reference) => {
      if (reference.type === 'env')
        return readVariable(reference.name, allowed[patternKey], environment)
      const { path: file, key } = reference
      const text = await readAllowedFile(file, allowed[pathsKey])
      const value =
        key === undefined ? withoutFinalLineBreaks(text) : ownEntry(readProperties(text), key)
      if (value !== undefined && value !== '') return value
      throw fault(`the file ${file} ${key === undefined ? 'is empty' : `has no value for ${key}`}`)
    },
  }
}

/** Editors append line breaks and blank lines. Spaces at the end of the last line stay, because they can be part of a password. */
function withoutFinalLineBreaks(text: string): string {
  const content = text.trimEnd()
  const [spaces = ''] = text.slice(content.length).split(/[\r\n]/, 1)
  return content + spaces
}

function readVariable(name: string, pattern: string, environment: Environment): string {
  const parsed = parseTopicPattern(pattern)
  if (!parsed.ok) throw fault(`${patternKey} is not a valid regular expression`)
  if (!parsed.matches(name))
    throw fault(`the environment variable ${name} does not match ${patternKey} (${pattern})`)
  const value = ownEntry(environment, name) ?? ''
  if (value === '') throw fault(`the environment variable ${name} is not set`)
  return value
}

async function readAllowedFile(file: string, allowedPaths: readonly string[]): Promise<string> {
  const notAllowed = fault(`the file ${file} is not within the broker's ${pathsKey}`)
  // Check before any file access, so that the error does not reveal whether a file exists.
  if (!path.isAbsolute(file) || !allowedPaths.some((root) => isWithin(file, root))) throw notAllowed
  try {
    // Kubernetes mounts a secret as symbolic links within its directory. A link that leaves the allowed paths is not followed.
    const target = await realpath(file)
    const roots = await Promise.all(
      allowedPaths.map(async (root) => realpath(root).catch(() => root)),
    )
    if (!roots.some((root) => isWithin(target, root))) throw notAllowed
    const handle = await open(
      target,
      constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK,
    )
    try {
      const found = await handle.stat()
      if (!found.isFile() || found.size > fileBytesMax)
        throw fault(`${file} is not a regular file of at most ${fileBytesMax} bytes`)
      const text = decodeText(await handle.readFile())
      if (text !== undefined) return text
      throw fault(`the file ${file} is not text: keys and certificates must be in PEM format`)
    } finally {
      await handle.close()
    }
  } catch (cause) {
    if (cause instanceof TransportFault) throw cause
    throw fault(`the file ${file} cannot be read (${systemCodeOf(cause)})`)
  }
}

function isWithin(file: string, root: string): boolean {
  return path.relative(root, file).split(path.sep)[0] !== '..'
}

function fault(reason: string): TransportFault {
  return new TransportFault('rejected', `its credentials cannot be resolved: ${reason}`)
}
