// Uses the designer as a person does.

/** The parts of the page. Each step waits until the node has responded. */
export function designer(person) {
  const { page } = person;
  const source = person.find('textbox', 'Source');
  const settled = () => page.locator('#designer[aria-busy=false]').waitFor();
  const click = (role, name) => person.click(role, name).then(settled);
  const task = name => page.locator(`.graph [data-name="${name}"]`);
  return {
    source, settled, click, task,
    open: path => person.open(path).then(settled),
    reload: () => page.reload().then(settled),
    select: name => task(name).getByRole('link').first().click().then(settled),
    async fill(name, text) {
      await person.find('textbox', name).fill(text);
      await person.find('textbox', name).blur();
      await settled();
    },
    choose: (name, label) => person.find('combobox', name).selectOption({ label }).then(settled),
    async add(word, place) {
      await click('tab', 'Add');
      await person.find('combobox', 'Place').selectOption({ label: place });
      await person.find('searchbox', 'Search the palette').fill(word);
      await click('button', new RegExp(` ${word}$`));
    },
    /** Chooses how jobs start, such as `Webhook`. */
    async startBy(kind) {
      if (await person.find('group', 'How jobs start').isHidden()) await click('button', /^Start:/);
      await person.click('button', kind, person.find('group', 'How jobs start')).then(settled);
    },
    /** Deploys a workflow that has a start or a schedule. */
    async deploy() {
      await click('button', 'Deploy');
      await click('button', 'Deploy with these changes');
    },
    async check(name) {
      await person.checkOverflow();
      await person.checkAccessibility();
      await person.screenshot(`designer-${name}`);
    },
  };
}
