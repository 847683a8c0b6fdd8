/** `sluice apply`: makes topics, configuration, users, ACLs and quotas match YAML files. */
import { dirname, resolve } from 'node:path'
import { type Command } from 'commander'
import { type PlanEntry, planEntriesOf, retentionCutsOf } from '../../../apply/plan-entries.ts'
import { lockoutsOf, planChanges, topicsKeptByFormat } from '../../../apply/plan.ts'
import { Reconciler } from '../../../apply/reconciler.ts'
import { Scope } from '../../../apply/scope.ts'
import { readSourceFiles } from '../../../apply/source-files.ts'
import { parseSpec, type Spec, type UserSpec } from '../../../apply/spec.ts'
import { lineError } from '../../../apply/yaml-tree.ts'
import { explainPruning } from '../../../operations/deletion.ts'
import { CommandError, describeFailure, exitStatus } from '../../../operations/failure.ts'
import { confirm } from '../../confirm.ts'
import { withClient } from '../../connect.ts'
import { readPassword } from '../../credentials.ts'
import { collect, Shell } from '../../shell.ts'
import { abbreviatedList } from '../../../doctor/check-cluster.ts'
import { describeRecordLosses, findRecordLosses } from '../../../operations/record-loss.ts'

interface Options {
  readonly file: readonly string[]
  readonly dryRun?: true
  readonly check?: true
  readonly prune?: true
  readonly scope?: readonly string[]
  readonly yes?: true
  readonly force?: true
  readonly allowLockout?: true
}

const help = `
Examples:
  sluice apply -f cluster.yaml --dry-run
  sluice apply -f topics.yaml -f access.yaml --prune
  sluice apply -f teams/shop --scope shop- --prune --check    # exit status 4 if the cluster has drifted
  sluice export | sluice apply -f - --bootstrap other:7092`

/** How many skipped files a warning names. */
const skippedCountMax = 10

export function addCommand(program: Command): void {
  program
    .command('apply')
    .description('Make topics, configuration, users, ACLs and quotas match YAML files.')
    .requiredOption(
      '-f, --file <file>',
      'a YAML file as export prints it, a directory of such files, or - for stdin (repeatable)',
      collect,
    )
    .option('--dry-run', 'validate and show the changes without making them')
    .option('--check', 'like --dry-run, but exit with status 4 if there are changes')
    .option('--prune', 'also delete what the sections of the files do not list')
    .option('--scope <prefix>', 'manage only the names with this prefix (repeatable)', collect)
    .option('--yes', 'delete resources and records without a confirmation prompt')
    .option('--force', 'add partitions although keys then miss their records, state or jobs')
    .option('--allow-lockout', 'allow changes that take away your own or the nodes’ access')
    .addHelpText('after', help)
    .action(run)
}

async function run(options: Options, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const { check = false, dryRun = check, prune = false } = options
  const scope = new Scope(options.scope)
  const spec = await readSpec(options.file, shell)
  const { login: credentials, timeoutMs } = shell.options
  const login = credentials && 'username' in credentials ? credentials.username : undefined
  const file = { spec, passwordOf: (user: UserSpec) => passwordOf(user, shell) }
  await withClient(shell, async (client) => {
    const reconciler = new Reconciler(client, timeoutMs, options.force)
    const state = await reconciler.read(file)
    const changes = planChanges(spec, state, prune, scope)
    await reconciler.validate(changes, state, spec)
    const losses = await findRecordLosses(client, retentionCutsOf(changes, state))
    const plan = planEntriesOf(changes, state, losses)
    const lockouts = lockoutsOf(changes, state, login)
    const lines = plan.map(({ text }) => text)
    shell.printResult(
      { dryRun, changes: lines, plan, lockouts },
      lines.length === 0 ? 'No changes.' : [...lines, ...lockouts].join('\n'),
    )
    // @warning requested: The plan of `apply` deletes records, and needs a confirmation.
    for (const loss of describeRecordLosses(losses)) shell.note(loss)
    const deleted = changes.flatMap((one) => (one.type === 'delete-topic' ? one.name : []))
    // @warning requested: The plan of `apply --prune` deletes a topic with related state, and needs a confirmation.
    for (const effect of await explainPruning(client, deleted)) shell.note(effect)
    if (prune) warnOfKept(topicsKeptByFormat(spec, state, scope), shell)
    if (check && changes.length > 0) process.exitCode = exitStatus.drift
    if (dryRun || changes.length === 0) return
    if (lockouts.length > 0 && options.allowLockout !== true)
      throw new CommandError(
        'USAGE',
        'Nothing was changed, because access would be lost. To proceed, add --allow-lockout.',
      )
    if (options.yes !== true && plan.some((one) => one.action === 'delete' || one.deletesRecords)) {
      await requireConfirmation(plan, !shell.options.json && !options.file.includes('-'))
      const now = await reconciler.read(file)
      const again = planChanges(spec, now, prune, scope)
      const replanned = planEntriesOf(
        again,
        now,
        await findRecordLosses(client, retentionCutsOf(again, now)),
      )
      if (
        replanned
          .map(({ text }) => text)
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

function warnOfKept(topics: readonly string[], shell: Shell): void {
  if (topics.length === 0) return
  const message = `Warning: not pruning ${abbreviatedList(topics)}, because an export of release 0.3.3 or earlier omitted such names. Declare the topics to keep, then add "formatVersion: 2" to each file that has topics.`
  // @warning advice: `apply --prune` keeps the topics that an older export may have omitted.
  shell.warn({ code: 'CONFIG_WARNING', message })
}

async function readSpec(paths: readonly string[], shell: Shell): Promise<Spec> {
  const { files, skipped } = await readSourceFiles(paths)
  if (skipped.length > 0) {
    const names = skipped.slice(0, skippedCountMax).join(', ')
    const more =
      skipped.length > skippedCountMax ? ` and ${skipped.length - skippedCountMax} more` : ''
    const message = `Warning: skipped ${names}${more}. In a directory, only .yaml, .yml and .json files are read, unless they are hidden.`
    // @warning input: `apply` reads only the YAML and JSON files of a directory.
    shell.warn({ code: 'INPUT_IGNORED', message })
  }
  return parseSpec(files)
}

async function requireConfirmation(plan: readonly PlanEntry[], canPrompt: boolean): Promise<void> {
  const what = [
    ...(plan.some(({ action }) => action === 'delete') ? ['the items marked with -'] : []),
    ...(plan.some(({ type, deletesRecords }) => type === 'config' && deletesRecords)
      ? ['the records that the new settings do not keep']
      : []),
  ].join(' and ')
  if (!canPrompt || (await confirm(`Delete ${what}?`)) !== true)
    throw new CommandError('USAGE', `Nothing was changed. To delete ${what}, add --yes.`)
}

function passwordOf({ name, line, password }: UserSpec, shell: Shell): string {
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
    return readPassword(resolve(dirname(line.file.name), password.path), shell.note.bind(shell))
  } catch (cause) {
    throw lineError(line, describeFailure(cause).message)
  }
}
