/** `sluice apply`: makes topics, configuration, users, ACLs and quotas match a YAML file. */
import { createReadStream } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { type Command } from 'commander'
import { decodeText } from '../../../../base/encoding.ts'
import { type Change, lockoutsOf, planChanges } from '../../../apply/plan.ts'
import { Reconciler } from '../../../apply/reconciler.ts'
import { parseSpec, type UserSpec } from '../../../apply/spec.ts'
import { fileBytesMax, lineError } from '../../../apply/yaml-tree.ts'
import { CommandError, describeFailure } from '../../../operations/failure.ts'
import { confirm } from '../../confirm.ts'
import { withClient } from '../../connect.ts'
import { readPassword } from '../../credentials.ts'
import { Shell } from '../../shell.ts'

interface Options {
  readonly file: string
  readonly dryRun?: true
  readonly prune?: true
  readonly yes?: true
  readonly allowLockout?: true
}

export function addCommand(program: Command): void {
  program
    .command('apply')
    .description('Make topics, configuration, users, ACLs and quotas match a YAML file.')
    .requiredOption('-f, --file <file>', 'the YAML file, in the format of: sluice export')
    .option('--dry-run', 'validate and show the changes without making them')
    .option('--prune', 'also delete what the sections of the file do not list')
    .option('--yes', 'delete without a confirmation prompt')
    .option('--allow-lockout', 'allow changes that take away your own or the nodes’ access')
    .addHelpText(
      'after',
      '\nExamples:\n  sluice apply -f cluster.yaml --dry-run\n  sluice apply -f cluster.yaml --prune',
    )
    .action(run)
}

async function run(options: Options, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const { dryRun = false, prune = false } = options
  const spec = await parseSpec(await readText(options.file))
  const { login: credentials, timeoutMs } = shell.options
  const login = credentials && 'username' in credentials ? credentials.username : undefined
  const file = { spec, passwordOf: (user: UserSpec) => passwordOf(user, options.file, shell) }
  await withClient(shell, async (client) => {
    const reconciler = new Reconciler(client, timeoutMs)
    const state = await reconciler.read(file)
    const changes = planChanges(spec, state, prune)
    await reconciler.validate(changes, state, spec)
    const [lines, lockouts] = [linesOf(changes), lockoutsOf(changes, state, login)]
    shell.printResult(
      { dryRun, changes: lines, lockouts },
      lines.length === 0 ? 'No changes.' : [...lines, ...lockouts].join('\n'),
    )
    if (dryRun || changes.length === 0) return
    if (lockouts.length > 0 && options.allowLockout !== true)
      throw new CommandError(
        'USAGE',
        'Nothing was changed, because access would be lost. To proceed, add --allow-lockout.',
      )
    if (options.yes !== true && lines.some((line) => line.startsWith('-'))) {
      if (shell.options.json || (await confirm('Delete the items marked with -?')) !== true)
        throw new CommandError(
          'USAGE',
          'Nothing was changed. To delete the items marked with -, add --yes.',
        )
      if (
        linesOf(planChanges(spec, await reconciler.read(file), prune))
          .toSorted()
          .join() !== lines.toSorted().join()
      )
        throw new CommandError(
          'FAILED',
          'Nothing was changed, because the cluster changed during the prompt. Apply the file again.',
        )
    }
    await reconciler.execute(changes, login)
    shell.note('Applied.')
  })
}

function linesOf(changes: readonly Change[]): readonly string[] {
  return changes.flatMap(({ text }) => text)
}

async function readText(path: string): Promise<string> {
  const bytes = await buffer(createReadStream(path, { end: fileBytesMax })).catch(
    (cause: unknown) => {
      throw new CommandError(
        'USAGE',
        `Cannot read the file ${path}: ${describeFailure(cause).message}`,
      )
    },
  )
  if (bytes.length > fileBytesMax)
    throw new CommandError('USAGE', `The file ${path} exceeds ${fileBytesMax} bytes.`)
  const decoded = decodeText(bytes)
  if (decoded.ok) return decoded.text
  throw new CommandError('USAGE', `The file ${path} ${decoded.reason}.`)
}

function passwordOf({ name, line, password }: UserSpec, file: string, shell: Shell): string {
  if (password === undefined)
    throw lineError(line, `user ${name} does not exist, so it needs a password.`)
  if (password.type === 'env') {
    const value = process.env[password.name] ?? ''
    if (value !== '') return value
    throw lineError(
      line,
      `set the environment variable ${password.name} to the password of ${name}.`,
    )
  }
  if (password.key !== undefined)
    throw lineError(line, 'use a file that holds only the password, without a key.')
  try {
    return readPassword(resolve(dirname(file), password.path), shell.note.bind(shell))
  } catch (cause) {
    throw lineError(line, describeFailure(cause).message)
  }
}
