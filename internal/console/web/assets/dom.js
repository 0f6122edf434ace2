// Builds and updates elements. A string always becomes a text node, never markup.

const svgTags = new Set(['svg', 'polyline', 'polygon', 'g', 'path', 'text']);
const handlers = ['onclick', 'oninput', 'onchange', 'onsubmit', 'onclose', 'onpointermove', 'onpointerleave', 'onkeydown', 'onblur'];
const present = (value) => value != null && value !== false;

// Control characters, and those that have no width or reverse the text behind them. They could make one name look like another.
const invisible = /[\p{Cc}\u061c\u200b\u200e\u200f\u2028-\u202e\u2060\u2066-\u2069\ufeff]/gu;
const layout = { '\n': '\\n', '\r': '\\r', '\t': '\\t' };

/** Writes invisible characters as escapes. With keepLayout, line breaks and tabs stay. */
export function visible(text, keepLayout) {
  return text.replace(invisible, (c) => {
    if (c in layout) return keepLayout ? c : layout[c];
    return `\\u${c.charCodeAt(0).toString(16).padStart(4, '0')}`;
  });
}

/** Creates an element, as in h('a.button', {href}, 'text'). Attributes are optional. Null and false are omitted. */
export function h(selector, ...children) {
  const [tag, ...classes] = selector.split('.');
  const element = svgTags.has(tag) ? document.createElementNS('http://www.w3.org/2000/svg', tag) : document.createElement(tag);
  if (classes.length) element.classList.add(...classes);
  const attributes = children[0]?.constructor === Object ? children.shift() : {};
  for (const [name, value] of Object.entries(attributes)) {
    if (handlers.includes(name)) element[name] = value;
    else if (present(value)) element.setAttribute(name, value === true ? '' : value);
  }
  element.append(...children.flat(Infinity).filter(present).map((c) => (typeof c === 'string' ? visible(c, tag === 'pre') : c)));
  return element;
}

/** Gives parent new content. It keeps the nodes that stay, so that focus, selection and typing survive a refresh. */
export function render(parent, ...content) {
  patchChildren(parent, h('div', content));
}

function patchChildren(parent, wanted) {
  const [old, fresh] = [[...parent.childNodes], [...wanted.childNodes]];
  fresh.forEach((node, i) => (old[i] ? patch(old[i], node) : parent.append(node)));
  old.slice(fresh.length).forEach((node) => node.remove());
}

function patch(node, wanted) {
  if (node.nodeName !== wanted.nodeName || node.name !== wanted.name) {
    node.replaceWith(wanted);
  } else if (node instanceof Text) {
    if (node.data !== wanted.data) node.data = wanted.data;
  } else {
    patchAttributes(node, wanted);
    patchChildren(node, wanted);
  }
}

function patchAttributes(node, wanted) {
  for (const name of handlers) node[name] = wanted[name];
  for (const name of new Set([...node.getAttributeNames(), ...wanted.getAttributeNames()])) {
    const value = wanted.getAttribute(name);
    if (value === node.getAttribute(name) || name === 'open') continue;
    if (value === null) node.removeAttribute(name);
    else node.setAttribute(name, value);
    // A control ignores these attributes once the user has touched it.
    if (name === 'checked' || name === 'selected') node[name] = value !== null;
    if (name === 'value' && node.value !== wanted.value) node.value = wanted.value;
  }
}
