// The steps with which a person builds a workflow from forms, without YAML or expressions.

import assert from 'node:assert/strict';
import { designer } from './designing.mjs';

/** The steps of `designer`, and those for the palette, the data and connections. */
export function builder(person) {
  const editor = designer(person);
  const { page } = person;
  const form = page.locator('#task-form');
  /** A text field by its label, or a cell as `[group, label]`. */
  const field = name => (Array.isArray(name) ? person.find('textbox', name[1], person.find('group', name[0], form)) : person.find('textbox', name, form));

  async function chooseTask(search, title) {
    await person.find('searchbox', 'Search the palette').fill(search);
    await editor.click('button', new RegExp(`^${title} \\S+$`));
  }

  return {
    ...editor,
    field,
    async addFirst(search, title) {
      await editor.click('button', 'Add the first task');
      await chooseTask(search, title);
    },
    /** Clicks the + that is `before` or `after` a task, and chooses from the palette. */
    async addAt(side, task, search, title) {
      person.clicks++;
      await page.locator(`.graph .place[data-${side}$="/${task}"]`).click();
      await editor.settled();
      await chooseTask(search, title);
    },
    async type(name, text) {
      assert.doesNotMatch(text, /\$\{|^[.$[{]/, 'a newcomer types no expression and no YAML');
      await field(name).fill(text);
      await field(name).blur();
      await editor.settled();
    },
    /** Adds data such as `.id` or `.rows as a table` to the end of a field. */
    async pick(name, what) {
      person.clicks++;
      await field(name).press('Control+End');
      await editor.click('button', `Insert ${what}`);
    },
    /** Runs the selected task, and waits until its output has `text`. */
    async runTask(text) {
      await editor.click('button', 'Run this task only');
      await person.sees(text, person.find('group', /^Output/));
      await editor.settled();
    },
    /** Creates a `connection` or a `secret` with these values by label, and waits until the form has chosen it. */
    async create(kind, values) {
      await person.click('link', `New ${kind}`, form);
      const dialog = person.find('dialog');
      for (const [label, text] of Object.entries(values)) await person.find('textbox', label, dialog).fill(text);
      await person.screenshot(`designer-new-${kind}`);
      await person.click('button', `Store the ${kind}`, dialog);
      await form.locator('.offer option[selected]').filter({ hasText: new RegExp(`^${values.Name}$`) }).waitFor({ state: 'attached' });
      await editor.settled();
    },
  };
}
