/**
 * Settings that restrict which files and environment variables a mirror's credentials may reference. They are static,
 * because a user who may create a mirror chooses the host that receives the credentials and must not be able to widen
 * these limits.
 */
import { list, text } from '../../config/define.ts'
import { formats } from '../../config/formats.ts'

export const nodeSettings = {
  'mirror.secrets.allowed.paths': {
    ...list(
      'static',
      [],
      'Files and directories from which a mirror may read credentials with ${file:…} or ${directory:…}. Empty: none. Any user who may create mirrors can send their contents to a host of their choice.',
    ),
    format: { pattern: /^\//, expected: 'absolute paths' },
  },
  'mirror.secrets.allowlist.pattern': text(
    'static',
    'MIRROR_SECRET_.*',
    'Regular expression for the whole names of the environment variables from which a mirror may read credentials with ${env:…}. Empty: none.',
    formats.regex,
  ),
} as const
