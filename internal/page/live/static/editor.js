// The form that shows the draft. Its fields are made once per draft, so drawing again never touches what is typed.

import { mayWrite } from "/live/access.js";
import { same } from "/live/bytes.js";
import { compare } from "/live/compare.js";
import { confirm } from "/live/confirm.js";
import { changeDraft, confirmDiscard, keyOf } from "/live/draft.js";
import { isJSON } from "/live/json.js";
import { placeLink } from "/live/links.js";
import { navigate } from "/live/navigation.js";
import { state } from "/live/state.js";
import { describe, encodingNames, isCRLF, toBytes } from "/live/typed.js";
import { drawOnce, keyLabel, update } from "/live/widgets.js";
import { dismissWrite, isUndecided, write } from "/live/writes.js";
import { $, element, text } from "/static/dom.js";

/** @typedef {import("./draft.js").Draft} Draft */
/** @typedef {import("./history.js").Version} Version */

/**
 * @param {HTMLElement} target
 * @param {Version} [current] The state of the draft's key, if it is known.
 */
export function drawEditor(target, current) {
	const { draft } = state;
	const isNewForm = drawOnce(target, [draft?.id], () => (draft ? [form(draft)] : []));
	if (!draft) return;
	const isSaving = state.write?.outcome === "sending";
	$("draft-name").closest(".field").hidden = Boolean(draft.key);
	$("draft-name").readOnly = $("draft-value").readOnly = isSaving;
	$("draft-save").ariaDisabled = String(isSaving); // a disabled button would lose the focus
	for (const field of ["name", "value"]) {
		drawOnce($(`draft-${field}-note`), [draft[field]], () => [describe(draft[field])]);
	}
	drawOnce($("draft-syntax"), [draft.value], () => [breaksJSON(draft) && "This is no longer valid JSON."]);
	text($("draft-problem"), permissionProblem(draft));
	drawConflict(draft, current);
	if (!isNewForm) return;
	const first = $(draft.key ? "draft-value" : "draft-name");
	first.focus();
	if (!draft.key) first.setSelectionRange(first.value.length, first.value.length);
}

/** @param {Draft} draft */
function form(draft) {
	const attributes = { autocomplete: "off", autocapitalize: "off", autocorrect: "off", spellcheck: "false" };
	const name = element("input", attributes);
	const value = element("textarea", { ...attributes, rows: draft.key ? 14 : 8, paste: keepPastedLineBreaks });
	return element(
		"form",
		{ class: "editor", submit: save, input: readFields },
		field("name", "Key", name, draft.name, ["text", "escapes"]),
		field("value", "Value", value, draft.value, ["text", "crlf", "escapes"]),
		element("p", { id: "draft-syntax", class: "caution", role: "status" }),
		element("p", { id: "draft-problem", class: "wrong", role: "alert" }),
		element("p", { id: "meanwhile", class: "wrong", role: "alert" }),
		element("div", { id: "draft-changes", class: "content" }),
		element(
			"div",
			{ class: "tools" },
			element("button", { id: "draft-save", class: "main" }, "Save"),
			element("span", { id: "draft-overwrite" }),
			element("button", { type: "button", click: cancel }, "Cancel"),
		),
	);
}

/**
 * @param {"name" | "value"} name
 * @param {string} label
 * @param {HTMLInputElement | HTMLTextAreaElement} input
 * @param {import("./typed.js").Typed} typed
 * @param {string[]} encodings
 */
function field(name, label, input, typed, encodings) {
	const id = `draft-${name}`;
	Object.assign(input, { id, value: typed.text });
	input.setAttribute("aria-describedby", `${id}-note`);
	const option = (value) => element("option", { value, selected: value === typed.encoding }, encodingNames[value]);
	const choice = element("select", { id: `${id}-encoding` }, ...encodings.map(option));
	return element(
		"div",
		{ class: "field" },
		element("label", { for: id }, label),
		input,
		element("small", { id: `${id}-note` }),
		element("label", { class: "encoding" }, "Read as ", choice),
	);
}

function readFields() {
	const read = (name) => ({ text: $(`draft-${name}`).value, encoding: $(`draft-${name}-encoding`).value });
	$("draft-name").setCustomValidity("");
	$("draft-value").setCustomValidity("");
	changeDraft({ name: read("name"), value: read("value") });
}

/**
 * A text area turns each pasted CRLF into LF. If the pasted text has the only line breaks, they are stored as CRLF.
 * @param {ClipboardEvent} event
 */
function keepPastedLineBreaks({ target, clipboardData }) {
	const kept = target.value.slice(0, target.selectionStart) + target.value.slice(target.selectionEnd);
	const choice = $("draft-value-encoding");
	if (choice.value === "text" && !kept.includes("\n") && isCRLF(clipboardData.getData("text"))) choice.value = "crlf";
}

/** @param {Draft} draft */
const breaksJSON = ({ initial, value }) =>
	value.encoding !== "escapes" && isJSON(initial?.value.text ?? "") && !isJSON(value.text);

/** @param {Draft} draft */
function permissionProblem(draft) {
	if (!state.mayEdit) return "This member's console is read-only. Copy your text, or use a member with --page edit.";
	const key = keyOf(draft);
	return key?.length && !mayWrite(key) ? "You may not change this key: that needs read and write permission." : "";
}

/**
 * Shows a change that a save would overwrite, and offers to do that.
 * @param {Draft} draft
 * @param {Version} [current]
 */
function drawConflict(draft, current) {
	const { write: latest } = state;
	const base = current?.gone ? 0 : current?.revision;
	// While a write is undecided, the change may be that write.
	const mayBeOwn = latest?.outcome === "sending" || (isUndecided(latest) && current && same(latest.key, draft.key));
	const theirs = current && base !== draft.base && !mayBeOwn ? current : null;
	const who = latest?.outcome === "compacted" ? "This key has changed" : "Another client has changed this key";
	const what = base ? `${who}, at revision ${base}.` : "This key was deleted, or its lease has expired.";
	text($("meanwhile"), theirs ? `${what} Your edit is not saved.` : "");
	drawOnce($("draft-changes"), [theirs, theirs && draft.value], () => {
		const { bytes } = theirs && base ? toBytes(draft.value) : {};
		if (!bytes) return [];
		return compare({ label: `Revision ${base}`, value: theirs.value }, { label: "Your edit", value: bytes });
	});
	const label = base ? `Overwrite revision ${base}` : "Create it again";
	const button = element("button", { type: "button", click: () => overwrite(base, label) }, label);
	update($("draft-overwrite"), theirs && button);
}

/**
 * @param {number} base The revision that the user has seen. A later one is another conflict.
 * @param {string} label
 */
async function overwrite(base, label) {
	const effect = base ? " gets your edit in place of that revision's value." : " gets your edit, and has no lease.";
	const body = [keyLabel(state.draft.key), effect];
	if (!(await confirm({ title: `${label}?`, body, yes: base ? "Overwrite" : "Create" })) || !state.draft) return;
	changeDraft({ base });
	save();
}

/** @param {SubmitEvent} [event] */
function save(event) {
	event?.preventDefault();
	readFields();
	const { draft } = state;
	const [name, value] = [draft.key ? { bytes: draft.key } : toBytes(draft.name), toBytes(draft.value)];
	const isUnnamed = !draft.key && (!draft.name.text || draft.name.text === draft.initial.name.text);
	const needsName = isUnnamed && /^$|\/$/.test(draft.name.text);
	$("draft-name").setCustomValidity(name.error ?? (needsName ? "The key needs a name." : ""));
	$("draft-value").setCustomValidity(value.error ?? "");
	if ($("draft-value").form.reportValidity()) write(name.bytes, draft.base, value.bytes);
}

async function cancel() {
	if (!(await confirmDiscard())) return;
	dismissWrite();
	navigate(placeLink({ ...state.route.place, isNew: false }), { replace: true });
}
