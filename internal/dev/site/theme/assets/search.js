// People search for flags and paste errors, but the search engine takes "-" and ":" for operators, and finds nothing.
// So the theme reads the query without them. The text in the field stays as it was typed.

const nativeValue = Object.getOwnPropertyDescriptor(HTMLInputElement.prototype, "value");

Object.defineProperty(document.querySelector("[data-md-component=search-query]"), "value", {
	get() {
		return nativeValue.get.call(this).replace(/[-+:^~*"]+/g, " ");
	},
	set: nativeValue.set,
});
