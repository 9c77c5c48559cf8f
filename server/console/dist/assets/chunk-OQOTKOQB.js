import{ja as n}from"./chunk-RB43TJA7.js";function m(r,t,o=`${t}s`){return`${n(r)} ${r===1?t:o}`}export{m as a};
