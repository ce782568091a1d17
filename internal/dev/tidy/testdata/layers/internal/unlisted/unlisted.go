package unlisted // want "is in no layer"
