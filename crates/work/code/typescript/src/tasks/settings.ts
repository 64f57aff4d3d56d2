// Notices when a step calls the `body` of a task whose settings it lacks. The robot applies only the settings in the
// step's request, and a later package must make the same request. So the call is a broken rule. It fails only when the
// mistake has changed the result: if the task has exceeded its timeout.

import { UsageError } from '../errors.ts';
import { scopes } from '../runtime/scope.ts';
import { lengthMs, type StepSettings } from '../settings.ts';

/** The settings that have an effect, for a message. It is empty if there are none. */
export function settingNames(settings: StepSettings): string {
  const given = Object.entries(settings).filter(([, value]) => value);
  return given.map(([name]) => `\`${name}\``).join(', ');
}

/** Calls the function of `task`, and checks that the running step has its `settings`. */
export function callChecked<O>(task: string, settings: StepSettings, call: () => O | Promise<O>): O | Promise<O> {
  const scope = scopes.getStore();
  const request = scope?.request;
  if (scope === undefined || request === undefined) return call();
  const missing: StepSettings = Object.fromEntries(Object.entries(settings).filter(([name]) => !(name in request)));
  const names = settingNames(missing);
  const advice = 'pass the task itself to job.step(), or give the step these settings';
  if (names) scope.complain(`a step calls the task \`${task}\` without its ${names}; ${advice} (${request.at})`);
  const limitMs = missing.timeout === undefined ? undefined : lengthMs(String(missing.timeout));
  if (limitMs === undefined) return call();
  const startedMs = performance.now();
  const inTime = (value: O): O => {
    if (performance.now() - startedMs <= limitMs) return value;
    throw new UsageError(`the task \`${task}\` has run, but exceeded its timeout, which its step lacks; ${advice}`);
  };
  const returned = call();
  return returned instanceof Promise ? returned.then(inTime) : inTime(returned);
}
